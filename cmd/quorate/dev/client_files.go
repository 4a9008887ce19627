package dev

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/secret"
)

// The files that each user of a secure cluster has. All contain the password.
const (
	passwordFile   = "password"
	javaFile       = "client.properties"
	librdkafkaFile = "librdkafka.properties"
	// shellFile sets environment variables, for quorate and for clients without a configuration file, such as franz-go.
	shellFile = "client.env"
)

// userDir returns the directory with the files of a user.
func userDir(dir, user string) string {
	if user == Admin {
		return dir
	}
	return filepath.Join(dir, user)
}

// writeClientFiles writes the files of a user. The password is generated at the first start.
func (s *supervisor) writeClientFiles(user string) (inspect.Login, error) {
	c, dir := CredentialsOf(s.dir, user), userDir(s.dir, user)
	login, err := c.Login(s.env.FS)
	if errors.Is(err, fs.ErrNotExist) {
		login.Password, err = secret.New([]byte(rand.Text())), env.MakeDir(s.env.FS, dir, 0o700)
	}
	if err != nil {
		return login, err
	}
	password := string(login.Password.Reveal())
	common := []string{"bootstrap.servers=" + strings.Join(s.cluster.Kafka, ","), "security.protocol=" + secureProtocol, "sasl.mechanism=" + secureMechanism.String()}
	var exports []string
	for _, v := range variables(s.dir, s.cluster, login) {
		name, value, _ := strings.Cut(v, "=")
		exports = append(exports, "export "+name+"="+shellWord(value))
	}
	for name, lines := range map[string][]string{
		passwordFile: {password},
		javaFile: append(common, "ssl.truststore.type=PEM", "ssl.truststore.location="+escape(c.CA),
			escape(fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password))),
		librdkafkaFile: append(common, "ssl.ca.location="+c.CA, "sasl.username="+user, "sasl.password="+password),
		shellFile:      exports,
	} {
		if err := env.WriteFileAtomic(s.env.FS, filepath.Join(dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			return login, err
		}
	}
	return login, nil
}

// variables returns the environment with which programs use the secure cluster as a user, as NAME=value.
func variables(clusterDir string, cluster *Cluster, login inspect.Login) []string {
	c, dir := CredentialsOf(clusterDir, login.User), userDir(clusterDir, login.User)
	return []string{
		controllersVariable + "=" + strings.Join(cluster.Controllers, ","),
		CAVariable + "=" + c.CA, CertificateVariable + "=" + c.Certificate, KeyVariable + "=" + c.Key,
		UserVariable + "=" + c.User, PasswordFileVariable + "=" + c.PasswordFile,
		kafkaVariable + "=" + strings.Join(cluster.Kafka, ","),
		"KAFKA_SECURITY_PROTOCOL=" + secureProtocol, "KAFKA_SSL_CA_LOCATION=" + c.CA, "KAFKA_SASL_MECHANISM=" + secureMechanism.String(),
		"KAFKA_SASL_USERNAME=" + c.User, "KAFKA_SASL_PASSWORD=" + string(login.Password.Reveal()),
		"KAFKA_CLIENT_PROPERTIES=" + filepath.Join(dir, javaFile), "KCAT_CONFIG=" + filepath.Join(dir, librdkafkaFile),
	}
}

// shellWord returns text as one word for a POSIX shell.
func shellWord(text string) string {
	if !strings.ContainsAny(text, " \t\n'\"\\$`&|;<>(){}[]*?#~!") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// describeClients prints how each kind of client uses the files of the user admin.
func (s *supervisor) describeClients(w io.Writer) {
	path := func(name string) string { return shellWord(filepath.Join(s.dir, name)) }
	fmt.Fprintf(w, "user %s may do everything, password in %s\nuser %s has no rights, files in %s\n", Admin, path(passwordFile), Alice, path(Alice))
	if len(s.cluster.Kafka) > 0 {
		fmt.Fprintf(w, "kcat -F %s -L\n", path(librdkafkaFile))
		fmt.Fprintf(w, "kafka-topics.sh --bootstrap-server %s --command-config %s --list\n", s.cluster.Kafka[0], path(javaFile))
		fmt.Fprintf(w, "franz-go reads the KAFKA_ variables of %s, see docs/security.md\n", path(shellFile))
	}
	fmt.Fprintf(w, ". %s  # run this in other terminals before you use quorate\n", path(shellFile))
}
