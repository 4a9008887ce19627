package log

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/quorate/quorate/internal/env"
)

// writeNumbers replaces a file in the directory of the log. It contains the numbers (int64, big endian) and their CRC-32.
// Kafka and earlier releases ignore such files.
func (l *Log) writeNumbers(name string, numbers []int64) error {
	var data []byte
	for _, n := range numbers {
		data = binary.BigEndian.AppendUint64(data, uint64(n))
	}
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
	path := filepath.Join(l.dir, name)
	return storage("write", path, env.WriteFileAtomic(l.env.FS, path, data, 0o600))
}

// readNumbers reads a file of [Log.writeNumbers]. It returns nil if the file is missing or damaged. So the caller must
// have a safe way to continue without the numbers.
func (l *Log) readNumbers(name string) ([]int64, error) {
	path := filepath.Join(l.dir, name)
	data, err := env.ReadFile(l.env.FS, path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, storage("read", path, err)
	}
	end := len(data) - crc32.Size
	if end < 0 || end%8 != 0 || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return nil, nil
	}
	numbers := make([]int64, end/8)
	for i := range numbers {
		numbers[i] = int64(binary.BigEndian.Uint64(data[8*i:]))
	}
	return numbers, nil
}
