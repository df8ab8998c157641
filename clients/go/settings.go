package multiraft

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const credentialsBytesMax = 1 << 20

var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/=-]*$`)

// An Option configures a [Client].
type Option func(*settings)

// WithToken authenticates with a token, and selects TLS.
func WithToken(token string) Option {
	return func(s *settings) { s.token = strings.TrimSpace(token) }
}

// WithCA trusts the certificate authorities in a PEM file instead of those of the system, and
// selects TLS.
func WithCA(file string) Option { return func(s *settings) { s.caFile = file } }

// WithCertificate authenticates with a client certificate, and selects TLS.
func WithCertificate(certFile, keyFile string) Option {
	return func(s *settings) { s.certFile, s.keyFile = certFile, keyFile }
}

// WithTimeout limits each call, including its retries. The default is 30 seconds. A context with
// an earlier deadline ends the call sooner.
func WithTimeout(timeout time.Duration) Option { return func(s *settings) { s.timeout = timeout } }

type settings struct {
	endpoints                        []string
	token, caFile, certFile, keyFile string
	timeout                          time.Duration
	group                            uint64 // 0 for the sharded keyspace.
}

// readEnvironment takes from the variables of multiraftctl what the options have left open.
func (s *settings) readEnvironment() error {
	variable := func(name string) string { return strings.TrimSpace(os.Getenv("MULTIRAFTCTL_" + name)) }
	s.endpoints = []string{"localhost:9090"}
	if list := variable("ENDPOINTS"); list != "" {
		s.endpoints = strings.Split(list, ",")
	}
	if text := variable("GROUP"); text != "" {
		group, err := strconv.ParseUint(text, 10, 64)
		if err != nil || group == 0 {
			return invalid("MULTIRAFTCTL_GROUP must be a whole number from 1 up, not %q", text)
		}
		s.group = group
	}
	directory := variable("SECURITY_DIR")
	if s.caFile == "" {
		s.caFile = variable("CACERT")
	}
	if s.caFile == "" && directory != "" {
		s.caFile = filepath.Join(directory, "ca.crt")
	}
	if s.token != "" || s.certFile != "" {
		return nil
	}
	s.token, s.certFile, s.keyFile = variable("TOKEN"), variable("CERT"), variable("KEY")
	tokenFile := variable("TOKEN_FILE")
	if tokenFile == "" && s.token == "" && s.certFile == "" && directory != "" {
		tokenFile = filepath.Join(directory, "admin.token")
	}
	if tokenFile == "" {
		return nil
	}
	content, err := readCredentials("token", tokenFile)
	firstLine, _, _ := strings.Cut(string(content), "\n")
	s.token = strings.TrimSpace(firstLine)
	return err
}

func readCredentials(what, path string) ([]byte, error) {
	var content []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		content, err = io.ReadAll(io.LimitReader(file, credentialsBytesMax+1))
	}
	if failure, ok := err.(*os.PathError); ok {
		// The path is left out, because it may be a secret that was given in place of its file.
		err = failure.Err
	}
	if err != nil {
		return nil, invalid("cannot read the %s file: %v", what, err)
	}
	if len(content) > credentialsBytesMax {
		return nil, invalid("the %s file may have at most 1 MiB", what)
	}
	return content, nil
}

// addresses returns the scheme that all endpoints share, and HOST:PORT for each of them.
func (s *settings) addresses() (scheme string, addresses []string, err error) {
	isSecure, isPlain := s.token+s.caFile+s.certFile+s.keyFile != "", false
	for i, text := range s.endpoints {
		if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
			text = "//" + text
		}
		// The text is left out, because a URL may contain a secret.
		malformed := invalid("endpoint %d must be HOST:PORT, or an http(s) URL without a path", i+1)
		parts, err := url.Parse(strings.TrimSuffix(text, "/"))
		if err != nil || parts.Host == "" || parts.User != nil || parts.Path+parts.RawQuery != "" {
			return "", nil, malformed
		}
		port, isKnown := map[string]string{"": "", "http": "80", "https": "443"}[parts.Scheme]
		if parts.Port() != "" {
			port = parts.Port()
		}
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || !isKnown {
			return "", nil, malformed
		}
		host := parts.Hostname()
		if host == "" {
			host = "localhost"
		}
		isSecure = isSecure || parts.Scheme == "https"
		isPlain = isPlain || parts.Scheme == "http"
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	if !isSecure {
		return "http", addresses, nil
	}
	if isPlain {
		return "", nil, invalid("http:// cannot be combined with a token, a certificate or https://")
	}
	return "https", addresses, nil
}

func (s *settings) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.caFile != "" {
		pem, err := readCredentials("CA", s.caFile)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, invalid("the CA file %s contains no PEM certificate", s.caFile)
		}
	}
	if s.certFile+s.keyFile == "" {
		return config, nil
	}
	cert, err := readCredentials("client certificate", s.certFile)
	if err != nil {
		return nil, err
	}
	key, err := readCredentials("client key", s.keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, invalid("cannot load the client certificate: %v", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}
