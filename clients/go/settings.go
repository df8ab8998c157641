package multiraft

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	defaultTimeout = 30 * time.Second
	// A longer timeout is as good as none, and could overflow a deadline.
	timeoutMax = 100 * 365 * 24 * time.Hour
	// These are the characters that multiraftctl ignores around a value.
	blanks = " \t\r\n\u00a0\u2009\u200b\u202f\u3000\ufeff"
)

// An Option configures a [Client].
type Option func(*settings)

// WithToken authenticates with a token, and selects TLS.
func WithToken(token string) Option {
	return func(s *settings) { s.token = strings.Trim(strings.TrimSpace(token), blanks) }
}

// WithTokenFile authenticates with the first token in a file, and selects TLS. It takes precedence
// over [WithToken]. The file is read again when it changes.
func WithTokenFile(file string) Option { return func(s *settings) { s.tokenFile = file } }

// WithCA trusts the certificate authorities in a PEM file instead of those of the system, and
// selects TLS. The file is read again when it changes.
func WithCA(file string) Option { return func(s *settings) { s.caFile = file } }

// WithCertificate authenticates with a client certificate, and selects TLS. The files are read
// again when they change.
func WithCertificate(certFile, keyFile string) Option {
	return func(s *settings) { s.certFile, s.keyFile = certFile, keyFile }
}

// WithCluster lets the client use only the cluster with this id. Without it, the client uses the
// cluster that most endpoints report, and follows when that cluster is replaced at all of them.
func WithCluster(id string) Option { return func(s *settings) { s.cluster = strings.Trim(id, blanks) } }

// WithDiscovery(false) lets the client use only its endpoints. By default it also uses the other
// nodes of the cluster, unless its endpoints are proxies.
func WithDiscovery(isOn bool) Option { return func(s *settings) { s.lacksDiscovery = !isOn } }

// WithTimeout limits each call, including its retries. The default is 30 seconds. A context with
// an earlier deadline ends the call sooner.
func WithTimeout(timeout time.Duration) Option {
	return func(s *settings) { s.timeout, s.hasTimeout = shorter(timeout, timeoutMax), true }
}

type settings struct {
	endpoints                                   []string
	token, tokenFile, caFile, certFile, keyFile string
	cluster                                     string
	timeout                                     time.Duration
	hasTimeout, lacksDiscovery                  bool
	group                                       uint64 // 0 for the sharded keyspace.
}

func variable(name string) string { return strings.Trim(os.Getenv("MULTIRAFTCTL_"+name), blanks) }

// readEnvironment takes from the variables of multiraftctl what the options have left open.
func (s *settings) readEnvironment() (err error) {
	s.endpoints = nil
	for _, text := range strings.Split(variable("ENDPOINTS"), ",") {
		if text = strings.Trim(text, blanks); text != "" {
			s.endpoints = append(s.endpoints, text)
		}
	}
	if s.endpoints == nil {
		s.endpoints = []string{"localhost:9090"}
	}
	if text := variable("GROUP"); text != "" {
		if s.group, err = strconv.ParseUint(text, 10, 64); err != nil || s.group == 0 {
			return invalid("MULTIRAFTCTL_GROUP must be a whole number from 1 up, not %q", text)
		}
	}
	if text := variable("TIMEOUT"); text != "" && !s.hasTimeout {
		if s.timeout, err = parseTimeout(text); err != nil {
			return err
		}
	}
	if s.cluster == "" {
		s.cluster = variable("CLUSTER_ID")
	}
	s.readCredentialVariables()
	return nil
}

var daysPattern = regexp.MustCompile(`[0-9.]+d`)

// daysAsHours rewrites "0.5d" for time.ParseDuration, which has no unit for days. It adds up the
// hours, because a multiplication could overflow unnoticed.
func daysAsHours(days string) string {
	return strings.Repeat(strings.TrimSuffix(days, "d")+"h", 24)
}

func parseTimeout(text string) (time.Duration, error) {
	withUnit := text
	if strings.Trim(text, "0123456789") == "" {
		withUnit += "s"
	}
	timeout, err := time.ParseDuration(daysPattern.ReplaceAllStringFunc(withUnit, daysAsHours))
	if err != nil || timeout%time.Second != 0 || timeout < time.Second || timeout > 24*time.Hour {
		return 0, invalid("MULTIRAFTCTL_TIMEOUT must be 1 to 86400 whole seconds, as in 90 or 1m30s, not %q", text)
	}
	return timeout, nil
}

func (s *settings) readCredentialVariables() {
	directory := variable("SECURITY_DIR")
	if s.caFile == "" {
		s.caFile = variable("CACERT")
	}
	if s.caFile == "" && directory != "" {
		s.caFile = filepath.Join(directory, "ca.crt")
	}
	if s.token+s.tokenFile+s.certFile != "" {
		return
	}
	s.token, s.tokenFile = variable("TOKEN"), variable("TOKEN_FILE")
	s.certFile, s.keyFile = variable("CERT"), variable("KEY")
	if s.token+s.tokenFile+s.certFile+s.keyFile != "" || directory == "" {
		return
	}
	// The directory of a node has only the hash of the admin's token, so the client acts as that node.
	if _, err := os.Stat(filepath.Join(directory, "admin.token.sha256")); err == nil {
		s.certFile, s.keyFile = filepath.Join(directory, "tls.crt"), filepath.Join(directory, "tls.key")
	} else {
		s.tokenFile = filepath.Join(directory, "admin.token")
	}
}

// parseEndpoints returns the distinct endpoints, and whether they use TLS.
func (s *settings) parseEndpoints() (endpoints []endpoint, isSecure bool, err error) {
	isSecure, isPlain := s.token+s.tokenFile+s.caFile+s.certFile+s.keyFile != "", false
	for i, text := range s.endpoints {
		if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
			text = "//" + text
		}
		// The text is left out, because a URL may contain a secret.
		malformed := invalid("endpoint %d must be HOST:PORT, or an http(s) URL without a path", i+1)
		parts, err := url.Parse(strings.TrimSuffix(text, "/"))
		if err != nil || parts.Host == "" || parts.User != nil || parts.Path+parts.RawQuery != "" {
			return nil, false, malformed
		}
		port, isKnown := map[string]string{"": "", "http": "80", "https": "443"}[parts.Scheme]
		if parts.Port() != "" {
			port = parts.Port()
		}
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || !isKnown {
			return nil, false, malformed
		}
		e := endpoint{parts.Hostname(), port}
		if e.host == "" {
			e.host = "localhost"
		}
		isSecure = isSecure || parts.Scheme == "https"
		isPlain = isPlain || parts.Scheme == "http"
		if !contains(endpoints, e) {
			endpoints = append(endpoints, e)
		}
	}
	if isSecure && isPlain {
		return nil, false, invalid("http:// cannot be combined with a token, a certificate or https://")
	}
	return endpoints, isSecure, nil
}
