package kafka

import (
	"archive/zip"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// The releases of Kafka that the tests use.
const (
	Newest = "4.4.0"
	// OldestBroker is the oldest release whose brokers can use Quorate's controllers.
	OldestBroker = "4.0.2"
	// OldestImport is the oldest release whose directories can be imported.
	OldestImport = "3.9.1"
)

// enableVariable is the environment variable that must be set for tests that use Kafka.
const enableVariable = "QUORATE_TEST_KAFKA"

// pom selects the server, the tools and a logger that needs no configuration file.
const pom = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>quorate</groupId><artifactId>kafka</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>%[1]s</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>%[1]s</version></dependency>
  </dependencies>
</project>
`

// Release is a release of Apache Kafka.
type Release struct {
	Version string
	// Libs is the directory of its jars.
	Libs string

	// classes contains the full names of the tools and of the class Exit, whose packages differ between releases.
	classes map[string]string

	mu    sync.Mutex
	tools *toolJVM // nil until the first command
}

// releases contains a func() (*Release, error) for each version.
var releases sync.Map

// Get returns a release, and downloads it if it is not in the cache. It skips the test unless QUORATE_TEST_KAFKA is set.
func Get(t testing.TB, version string) *Release {
	t.Helper()
	if os.Getenv(enableVariable) == "" {
		t.Skip("needs Apache Kafka: run make test-kafka")
	}
	once, _ := releases.LoadOrStore(version, sync.OnceValues(func() (*Release, error) { return download(version) }))
	r, err := once.(func() (*Release, error))()
	if err != nil {
		t.Fatalf("Kafka %s: %v", version, err)
	}
	return r
}

// download fills a temporary directory and renames it, so the cache never has an incomplete release.
func download(version string) (*Release, error) {
	cache := os.Getenv("QUORATE_KAFKA_CACHE")
	if cache == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return nil, err
		}
		cache = filepath.Join(user, "quorate", "kafka")
	}
	r := &Release{Version: version, Libs: filepath.Join(cache, version)}
	if _, err := os.Stat(r.Libs); err == nil {
		return r, r.findClasses()
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(cache, "download")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "pom.xml"), fmt.Appendf(nil, pom, version), 0o644); err != nil {
		return nil, err
	}
	mvn := exec.Command("mvn", "-q", "-B", "-Dstyle.color=never", "dependency:copy-dependencies", "-DoutputDirectory=libs", "-DexcludeArtifactIds=slf4j-reload4j,log4j-slf4j-impl")
	mvn.Dir, mvn.Env = dir, append(os.Environ(), "MAVEN_OPTS="+os.Getenv("MAVEN_OPTS")+" "+strings.Join(quickStart, " "))
	if out, err := mvn.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mvn: %w: install Maven and a JDK\n%s", err, out)
	}
	if err := os.Rename(filepath.Join(dir, "libs"), r.Libs); err != nil && !errors.Is(err, os.ErrExist) { // another process may be faster
		return nil, err
	}
	return r, r.findClasses()
}

var toolClass = regexp.MustCompile(`^((?:org/apache/kafka/(?:tools|common/utils)|kafka/(?:admin|tools))[a-z/]*/(\w+))\.class$`)

func (r *Release) findClasses() error {
	r.classes = map[string]string{}
	jars, err := filepath.Glob(filepath.Join(r.Libs, "kafka*.jar"))
	for _, path := range jars {
		jar, err := zip.OpenReader(path)
		if err != nil {
			return fmt.Errorf("%s: %w: remove its directory", path, err)
		}
		for _, f := range jar.File {
			if m := toolClass.FindStringSubmatch(f.Name); m != nil && r.classes[m[2]] == "" {
				r.classes[m[2]] = strings.ReplaceAll(m[1], "/", ".")
			}
		}
		jar.Close()
	}
	return err
}

// quickStart contains the options with which a JVM uses the least CPU time in a short run.
var quickStart = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xshare:auto"}

// Java returns the command that runs a main class with the jars of the release. Options of the JVM may precede the class.
func (r *Release) Java(args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{"-cp", filepath.Join(r.Libs, "*"), "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS", "-Dorg.slf4j.simpleLogger.showShortLogName=true"}, args...)...)
}
