package metadatastream

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// tokenVersion changes when the fields of a token or the order of the items of a change do.
	tokenVersion = 1
	// filterItemsMax limits the names and prefixes of one watch.
	filterItemsMax = 1000
	// topicCharacters are the characters of topic names. A filter with any other one would never select a topic.
	topicCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
)

// token is the place at which a watch continues. It contains nothing that only one controller knows.
type token struct {
	Version uint8
	// At is the end of the last entry that was sent completely.
	At image.Position
	// Sent is the number of items of the next entry that were sent or filtered out.
	Sent uint32
	// Cluster and Filter are checksums of the cluster id and of the filter.
	Cluster, Filter uint32
}

var errToken = errors.New("the resume token is damaged or was not sent by this release: pass the resume_token of a message unchanged, or omit it")

func checksum(text string) uint32 { return crc32.ChecksumIEEE([]byte(text)) }

// String returns the token with a checksum, in characters that need no quotes.
func (t token) String() string {
	b, _ := binary.Append(nil, binary.BigEndian, t) // all fields have a fixed size
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

func parseToken(text string) (t token, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		_, err = binary.Decode(b, binary.BigEndian, &t)
	}
	if err != nil || t.Version != tokenVersion || t.String() != text {
		return token{}, errToken
	}
	return t, nil
}

// filter selects topics. The zero value selects all.
type filter struct {
	names, prefixes []string // sorted
}

func filterOf(r *controllerpb.WatchRequest) (filter, error) {
	if n := len(r.GetTopics()) + len(r.GetTopicPrefixes()); n > filterItemsMax {
		return filter{}, invalid("the watch has %d topics and prefixes, the limit is %d: use a prefix, or no filter", n, filterItemsMax)
	}
	set := func(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
	f := filter{set(r.GetTopics()), set(r.GetTopicPrefixes())}
	for _, name := range slices.Concat(f.names, f.prefixes) {
		if name == "" || len(name) > controllerpb.EchoMax || strings.Trim(name, topicCharacters) != "" {
			return filter{}, invalid("%q is neither the name of a topic nor its beginning: use only letters, digits, '.', '_' and '-', and no patterns", name)
		}
	}
	return f, nil
}

func (f filter) selects(topic string) bool {
	_, named := slices.BinarySearch(f.names, topic)
	return named || len(f.names)+len(f.prefixes) == 0 ||
		slices.ContainsFunc(f.prefixes, func(prefix string) bool { return strings.HasPrefix(topic, prefix) })
}

func (f filter) checksum() uint32 {
	return checksum(strings.Join(f.names, ",") + ";" + strings.Join(f.prefixes, ","))
}
