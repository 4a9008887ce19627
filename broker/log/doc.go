// Package log stores partition logs on disk.
//
// # Purpose
//
// A [Log] is one replica of one partition. It consists of segments with record batches as the client sent them, their
// offset and time indexes, the leader epochs, the state of producers and their transactions, and the offsets that
// replication needs. A [Manager] manages all logs of one log directory: it finds, loads, creates and deletes them,
// writes the checkpoints, and reports how the broker's previous process ended. All files have Kafka's names and
// formats, so Kafka's tools can read them.
//
// # Usage
//
// Call [NewManager], then [Manager.Start], which returns how the last process stopped. [Manager.Scan] lists the logs on
// disk. The caller compares the list with the metadata and calls [Manager.Load], [Manager.SetAside] and
// [Manager.Delete], and then [Manager.FinishLoading]. [Manager.Run] does background work. [Manager.Open] returns the
// log of a replica. [Manager.Shutdown] closes all logs and marks the shutdown as clean.
//
// A leader checks a client's batch with [ParseProduce], without holding a lock, and appends it with [Log.Append]. A
// follower appends with [Log.AppendAsFollower] and truncates by leader epoch with [Log.TruncateTo]. [Log.Read] serves
// followers up to the log end, and consumers up to the high watermark or the last stable offset.
//
// The first batch of a transaction needs a verification: call [Log.Verify], then ask the transaction coordinator, and
// then append. A [Marker] ends the transaction.
//
// [Manager.RunCleaner] compacts the logs with LogConfig.Compact: it removes records whose keys have newer records.
//
// [Log.Damaged] returns the offsets whose batches are damaged or missing. Reads, [Log.Scrub] and [Manager.RunScrubber]
// find them. [Log.Repair] replaces them by the result of [Log.ReadForRepair] on another replica, and [Log.Skip] gives
// them up. Other damaged files are built again.
//
// # Guarantees
//
// A batch is written in one call and not synced, because copies on other brokers make it durable. LogConfig.FlushMessages
// and LogConfig.FlushInterval sync batches in the background; see [Log.AwaitingSync]. Other changes are synced:
//
//   - the topic id, before the first record of a log is written
//   - a truncation, before new records are appended
//   - the leader epochs, before the recovery point passes their records
//   - the checkpoints and the marker of a clean shutdown, when they are written
//
// If the marker of a clean shutdown is missing, the next start reads and checks every segment from the recovery point
// on. It truncates the log before the first invalid batch
// above the recovery point. An invalid batch below it is damage. After a truncation or a deletion, the removed records are
// never returned again.
//
// Always: log start ≤ last stable offset ≤ high watermark ≤ log end.
//
// After a disk failure, the log is offline until the process starts again, and its methods return a [StorageError]. If
// a request is refused, the error is a [controllerpb.RefusedError] with Kafka's error code, and nothing is changed.
// [CodeOf] returns the Kafka error code for both kinds of errors.
//
// Operations with several steps on disk call the environment's hook at each step: log.append.before-write,
// log.append.written, log.append.identified, log.roll.begin, log.roll.indexes-written, log.roll.snapshot-taken,
// log.roll.segment-created, log.epoch.before-store, log.epoch.stored, log.truncate.begin,
// log.truncate.segments-removed, log.truncate.file-cut, log.truncate.restarted, log.retention.begin,
// log.retention.renamed, log.flush.synced, log.create.begin, log.create.directory-made, log.create.identified,
// log.delete.before-rename, log.delete.renamed, log.delete.synced, log.delete.files-removed, log.delete.removed,
// log.stray.before-rename, log.stray.renamed, log.stray.synced, log.checkpoint.before-write, log.checkpoint.written,
// log.compaction.written, log.compaction.committed, log.compaction.old-renamed, log.compaction.renamed,
// log.recovery.begin, log.recovery.before-cut, log.recovery.cut, log.recovery.segments-removed, log.start.life-written,
// log.start.marker-removed, log.shutdown.flushed, log.shutdown.checkpoints-written, log.shutdown.marked,
// log.checksums.written.
//
// # Goroutines
//
// [Manager.Run], [Manager.RunCleaner] and [Manager.RunScrubber]
// work on the caller's goroutine. [Manager.Load] and [Manager.Shutdown] start
// Config.LoadsMax goroutines and wait for them. A scrub reads ahead in one more goroutine.
// The flush settings start goroutines while syncs are due. An idle log has no goroutine, no timer and no open file: all logs share
// one cache of at most Config.OpenFilesMax open files. All methods may be called from any goroutine.
package log
