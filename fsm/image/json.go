package image

import (
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/security/secret"
)

// jsonFlushBytes is the number of bytes that are collected before they are written to the writer.
const jsonFlushBytes = 32 << 10

// WriteJSON writes the whole image as one JSON document that ends with a newline. Images with equal content, offset and
// chain give the same bytes on every node:
//
//   - Keys have a fixed order, and empty lists are written.
//   - Topics are ordered by name, and configs by key.
//   - Topic ids and other UUIDs have Kafka's text form, and a chain has 16 hex digits.
//   - The leader is -1 if there is none.
//   - Secret values are hidden. ACLs, credentials and quotas are written from [SecurityMetadataVersion] on, so that
//     nodes of different releases write the same bytes during an upgrade.
//
// The document is written in parts, so memory use does not depend on the size of the image. Errors come from w.
func (im *Image) WriteJSON(w io.Writer) error {
	j := &jsonWriter{w: w}
	j.text(`{"metadataOffset":`).int(int64(im.offset))
	j.text(`,"chain":`).string(im.chain.String())
	j.text(`,"lineage":`).lineage(im.lineage)
	j.text(`,"features":`)
	j.open('[')
	for name, level := range im.features.all() {
		j.item().text(`{"name":`).string(name).text(`,"level":`).int(int64(level)).text(`}`)
	}
	j.close(']').text(`,"brokers":`).open('[')
	for _, b := range im.brokers.all() {
		j.item().broker(b)
	}
	j.close(']').text(`,"controllers":`).open('[')
	for _, c := range im.controllers.all() {
		j.item().text(`{"id":`).int(int64(c.ID)).text(`,"incarnationId":`).string(c.IncarnationID.String())
		j.text(`,"directoryId":`).string(c.DirectoryID.String()).node(c.Listeners, c.Features).text(`}`)
	}
	j.close(']').text(`,"removedControllers":`).open('[')
	for _, c := range im.removedControllers.all() {
		j.item().text(`{"id":`).int(int64(c.ID)).text(`,"directoryId":`).string(c.DirectoryID.String())
		j.text(`,"removedAtMs":`).int(c.RemovedAtMs).text(`}`)
	}
	j.close(']').text(`,"topics":`).open('[')
	for t := range im.Topics() {
		j.item().topic(t)
		if j.err != nil {
			return j.err
		}
	}
	j.close(']').text(`,"configs":`)
	im.writeConfigs(j)
	j.text(`,"nextProducerId":`).int(im.nextProducerID)
	j.text(`,"pendingDeletions":`).open('[')
	for _, p := range im.pending.all() {
		j.item().pending(p)
	}
	j.close(']')
	im.writeLosses(j)
	if im.Feature(FeatureMetadataVersion) >= SecurityMetadataVersion {
		im.writeSecurity(j)
	}
	if im.Feature(FeatureMetadataVersion) >= DurabilityMetadataVersion {
		im.writeDamage(j)
	}
	return j.text("}\n").flush()
}

func (im *Image) writeSecurity(j *jsonWriter) {
	j.text(`,"acls":`).open('[')
	for e := range im.acls.All() {
		j.item().text(`{"resourceType":`).string(e.Type.String()).text(`,"resourceName":`).string(e.Name)
		j.text(`,"patternType":`).string(e.Pattern.String()).text(`,"principal":`).string(e.Principal).text(`,"host":`).string(e.Host)
		j.text(`,"operation":`).string(e.Operation.String()).text(`,"permission":`).string(e.Permission.String()).text(`}`)
	}
	j.close(']').text(`,"scramCredentials":`).open('[')
	for c := range im.ScramCredentials() {
		j.item().text(`{"user":`).string(c.User).text(`,"mechanism":`).string(c.Mechanism.String()).text(`,"iterations":`).int(int64(c.Iterations))
		j.text(`,"salt":`).string(secret.Hidden).text(`,"storedKey":`).string(secret.Hidden).text(`,"serverKey":`).string(secret.Hidden).text(`}`)
	}
	j.close(']').text(`,"clientQuotas":`).open('[')
	for id, value := range im.quotas.all() {
		j.item().text(`{"entity":`).open('{')
		for _, p := range id.Entity.Parts() {
			j.item().string(p.Type).text(`:`).optional(p.Name)
		}
		j.close('}').text(`,"key":`).string(id.Key).text(`,"value":`).text(strconv.FormatFloat(value, 'f', -1, 64)).text(`}`)
	}
	j.close(']')
}

func (im *Image) writeConfigs(j *jsonWriter) {
	j.open('[')
	var last configKey
	started := false
	for k, v := range im.configs.all() {
		if !started || k.resourceType != last.resourceType || k.resource != last.resource {
			if started {
				j.close('}').text(`}`)
			}
			j.item().text(`{"resourceType":`).string(strings.TrimPrefix(k.resourceType.String(), "RESOURCE_TYPE_")).text(`,"resourceName":`).string(k.resource)
			j.text(`,"configs":`).open('{')
			started = true
		}
		j.item().string(k.key).text(`:`).string(v)
		last = k
	}
	if started {
		j.close('}').text(`}`)
	}
	j.close(']')
}

// jsonWriter collects JSON text and writes it. After the first error it ignores all further text.
type jsonWriter struct {
	w     io.Writer
	b     []byte
	fresh bool // nothing was written since the last opening bracket
	err   error
}

func (j *jsonWriter) flush() error {
	if j.err == nil && len(j.b) > 0 {
		_, j.err = j.w.Write(j.b)
	}
	j.b = j.b[:0]
	return j.err
}

func (j *jsonWriter) text(s string) *jsonWriter {
	j.b = append(j.b, s...)
	return j
}

func (j *jsonWriter) open(c byte) *jsonWriter {
	j.b, j.fresh = append(j.b, c), true
	return j
}

func (j *jsonWriter) close(c byte) *jsonWriter {
	j.b, j.fresh = append(j.b, c), false
	return j
}

// item starts an element of a list or an object. It writes a comma if the element is not the first one.
func (j *jsonWriter) item() *jsonWriter {
	if !j.fresh {
		j.b = append(j.b, ',')
	}
	j.fresh = false
	if len(j.b) >= jsonFlushBytes {
		_ = j.flush()
	}
	return j
}

func (j *jsonWriter) int(v int64) *jsonWriter {
	j.b = strconv.AppendInt(j.b, v, 10)
	return j
}

func (j *jsonWriter) bool(v bool) *jsonWriter {
	j.b = strconv.AppendBool(j.b, v)
	return j
}

func (j *jsonWriter) string(s string) *jsonWriter {
	j.b = AppendJSONString(j.b, s)
	return j
}

func (j *jsonWriter) optional(s *string) *jsonWriter {
	if s == nil {
		return j.text(`null`)
	}
	return j.string(*s)
}

func (j *jsonWriter) ids(name string, ids []BrokerID) *jsonWriter {
	j.b = append(j.b, name...)
	j.b = record.AppendIDs(j.b, ids)
	return j
}

func (j *jsonWriter) broker(b *Broker) {
	j.text(`{"id":`).int(int64(b.ID)).text(`,"epoch":`).int(int64(b.Epoch))
	j.text(`,"incarnationId":`).string(b.IncarnationID.String())
	j.text(`,"directoryId":`).string(b.DirectoryID.String())
	j.text(`,"registrationOffset":`).int(int64(b.RegistrationOffset))
	j.text(`,"fenced":`).bool(b.Fenced)
	j.text(`,"inControlledShutdown":`).bool(b.InControlledShutdown)
	j.text(`,"controlledShutdownOffset":`).int(int64(b.ControlledShutdownOffset))
	j.text(`,"rack":`).optional(b.Rack)
	j.text(`,"stopKind":`).string(strings.TrimPrefix(b.StopKind.String(), "STOP_KIND_")).text(`,"previousEpoch":`).int(int64(b.PreviousEpoch))
	j.text(`,"lostReplicas":`).int(int64(b.LostReplicas)).text(`,"stateSinceMs":`).int(b.StateSinceMs)
	if b.ForeignLogs {
		j.text(`,"foreignLogs":true`)
	}
	j.unlessEmpty(`,"pool":`, b.Pool).unlessEmpty(`,"probeListener":`, b.ProbeListener)
	j.node(b.Listeners, b.Features).text(`}`)
}

// unlessEmpty writes a field only if it has a value, so that older releases write the same bytes for the same image.
func (j *jsonWriter) unlessEmpty(name, value string) *jsonWriter {
	if value == "" {
		return j
	}
	return j.text(name).string(value)
}

func (j *jsonWriter) node(listeners []Listener, features []FeatureRange) *jsonWriter {
	j.text(`,"listeners":`).open('[')
	for _, l := range listeners {
		j.item().text(`{"name":`).string(l.Name).text(`,"host":`).string(l.Host).text(`,"port":`).int(int64(l.Port))
		if l.SecurityProtocol != "" {
			j.text(`,"securityProtocol":`).string(l.SecurityProtocol)
		}
		j.text(`}`)
	}
	j.close(']').text(`,"features":`).open('[')
	for _, f := range features {
		j.item().text(`{"name":`).string(f.Name).text(`,"min":`).int(int64(f.Min)).text(`,"max":`).int(int64(f.Max)).text(`}`)
	}
	return j.close(']')
}

func (j *jsonWriter) topic(t Topic) {
	j.text(`{"name":`).string(t.Name()).text(`,"topicId":`).string(t.ID().String()).unlessEmpty(`,"pool":`, t.Pool())
	j.text(`,"partitions":`).open('[')
	for i, p := range t.Partitions() {
		j.item().text(`{"partition":`).int(int64(i)).text(`,"leader":`).int(int64(p.Leader))
		j.text(`,"leaderEpoch":`).int(int64(p.LeaderEpoch)).text(`,"partitionEpoch":`).int(int64(p.PartitionEpoch))
		j.ids(`,"replicas":`, p.Replicas).ids(`,"isr":`, p.ISR).ids(`,"elr":`, p.ELR).ids(`,"lastKnownElr":`, p.LastKnownELR)
		j.ids(`,"addingReplicas":`, p.AddingReplicas).ids(`,"removingReplicas":`, p.RemovingReplicas)
		j.ids(`,"originalReplicas":`, p.OriginalReplicas)
		j.text(`,"leaderRecoveryState":`).string(p.RecoveryState()).text(`}`)
	}
	j.close(']').text(`}`)
}

func (j *jsonWriter) pending(p *PendingDeletion) {
	j.text(`{"topicId":`).string(p.TopicID.String()).text(`,"name":`).string(p.Name).text(`,"partitions":`).int(int64(p.Partitions)).text(`,"replicas":`).open('[')
	for _, r := range p.Replicas {
		j.item().text(`{"broker":`).int(int64(r.Broker)).text(`,"failure":`).string(r.Failure)
		j.text(`,"failureSinceMs":`).int(r.FailureSinceMs).text(`,"deleted":`).bool(r.Deleted)
		j.text(`,"partitions":`).int(int64(r.Partitions)).text(`}`)
	}
	j.close(']').text(`}`)
}

const hexDigits = "0123456789abcdef"

// AppendJSONString appends s as a JSON string. It escapes only what must be escaped and replaces invalid UTF-8 by
// U+FFFD. All JSON output of the project uses it.
func AppendJSONString(b []byte, s string) []byte {
	b = append(b, '"')
	for i, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r == '\n':
			b = append(b, `\n`...)
		case r == '\t':
			b = append(b, `\t`...)
		case r == '\r':
			b = append(b, `\r`...)
		case r < 0x20 || r == 0x7f:
			b = append(b, `\u00`...)
			b = append(b, hexDigits[s[i]>>4], hexDigits[s[i]&15])
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
