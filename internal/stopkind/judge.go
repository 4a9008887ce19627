package stopkind

import (
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Stop describes how the last process that used the directory ended.
type Stop struct {
	Kind metadatapb.StopKind
	// PreviousBrokerEpoch is the newest broker epoch that is recorded in the directory, or [image.NoBrokerEpoch].
	PreviousBrokerEpoch image.BrokerEpoch
	// BeforeShutdown is set if, according to the directory, the broker has requested no controlled shutdown since it
	// registered with PreviousBrokerEpoch. If the controller has recorded such a shutdown, the directory is a copy from
	// before the shutdown.
	BeforeShutdown bool
}

// judgeStop returns how the last process that used the directory ended. marker is true if the process has marked a
// clean shutdown, and epoch is the broker epoch in this marker. ran is true if a process has used the directory before.
// boot and mount identify the current boot and the current mount of the directory. The unsynced data of the last process
// is trusted only if both are unchanged: when a volume is detached or fails, the kernel drops the data without a reboot.
//
// The parameter before may also contain an earlier stop that was not reported to a controller yet. judgeStop then
// returns the worse kind of the two stops, because a clean stop does not restore data that an earlier crash has
// destroyed. But if the unreported kind is STOP_KIND_NEVER_RAN, judgeStop always returns this kind.
func judgeStop(marker bool, epoch image.BrokerEpoch, before life, ran bool, boot, mount string) Stop {
	stop := Stop{metadatapb.StopKind_STOP_KIND_UNSPECIFIED, epoch, before.BeforeShutdown}
	if epoch == image.NoBrokerEpoch && before.BrokerEpoch != nil {
		stop.PreviousBrokerEpoch = image.BrokerEpoch(*before.BrokerEpoch)
	}
	switch {
	case marker:
		stop.Kind = metadatapb.StopKind_STOP_KIND_CLEAN
	case !ran:
		stop.Kind = metadatapb.StopKind_STOP_KIND_NEVER_RAN
	case before.IOError:
		stop.Kind = metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	case before.BootID == "" || boot == "":
	case before.BootID == boot && (before.MountID == mount || before.MountID == ""): // earlier releases record no mount
		stop.Kind = metadatapb.StopKind_STOP_KIND_PROCESS_CRASH
	default:
		stop.Kind = metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	}
	if u := before.Unreported; u != nil && (severity(u.Kind) > severity(stop.Kind) ||
		u.Kind == metadatapb.StopKind_STOP_KIND_NEVER_RAN) {
		stop.Kind = u.Kind
	}
	return stop
}

// severity orders the kinds of stops by how much data may have been lost.
func severity(k metadatapb.StopKind) int {
	switch k {
	case metadatapb.StopKind_STOP_KIND_NEVER_RAN:
		return 0
	case metadatapb.StopKind_STOP_KIND_CLEAN:
		return 1
	case metadatapb.StopKind_STOP_KIND_PROCESS_CRASH:
		return 2
	case metadatapb.StopKind_STOP_KIND_UNSPECIFIED:
		return 3
	default:
		return 4
	}
}
