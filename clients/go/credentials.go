package multiraft

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	credentialsBytesMax = 1 << 20
	fileCheckInterval   = time.Second
	tokenRule           = "a token has only letters, digits and -._~+/="
)

var (
	tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/=-]*$`)
	// A line of a token file has a token, which may be in quotes, and may end with a comment.
	tokenLinePattern = regexp.MustCompile(`^(?:"([^"]+)"[` + blanks + `]*(?:#.*)?|'([^']+)'[` + blanks +
		`]*(?:#.*)?|(.+?)(?:[` + blanks + `]+#.*)?)$`)
)

// credentials never change. A changed file leads to a new value.
type credentials struct {
	authorization          string      // A whole header line, or empty.
	tls                    *tls.Config // Nil without TLS. It stays the same if only the token changes.
	tokenID, certificateID string
}

// id names the token, or else the certificate, as "multiraftctl token list" names a token.
func (c *credentials) id() string {
	if c.tokenID != "" {
		return c.tokenID
	}
	return c.certificateID
}

// credentialFiles keeps the credentials up to date with their files.
type credentialFiles struct {
	current   atomic.Pointer[credentials]
	checkedAt atomic.Int64

	mutex sync.Mutex
	parts []*credentialPart
}

// credentialPart is a file, or a pair of files, that is valid or invalid as a whole.
type credentialPart struct {
	names, paths []string
	contents     [][]byte // The last valid ones.
	apply        func(c *credentials, contents [][]byte) error
}

func newCredentialFiles(s *settings, isSecure bool) (*credentialFiles, error) {
	f, c := &credentialFiles{}, &credentials{}
	if isSecure {
		c.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if !tokenPattern.MatchString(s.token) {
		return nil, invalid(tokenRule)
	}
	if c.setToken(s.token); s.tokenFile != "" {
		f.parts = append(f.parts, &credentialPart{names: []string{"token"}, paths: []string{s.tokenFile}, apply: applyToken})
	}
	if s.caFile != "" {
		f.parts = append(f.parts, &credentialPart{names: []string{"CA"}, paths: []string{s.caFile}, apply: applyCA})
	}
	if (s.certFile == "") != (s.keyFile == "") {
		return nil, invalid("a client certificate needs both its file and that of its key")
	}
	if s.certFile != "" {
		f.parts = append(f.parts, &credentialPart{names: []string{"client certificate", "client key"},
			paths: []string{s.certFile, s.keyFile}, apply: applyCertificate})
	}
	for _, part := range f.parts {
		for i, path := range part.paths {
			// The application may change its directory later.
			if absolute, err := filepath.Abs(path); err == nil {
				part.paths[i] = absolute
			}
		}
		if err := part.load(c); err != nil {
			return nil, err
		}
	}
	f.current.Store(c)
	f.checkedAt.Store(int64(clock()))
	return f, nil
}

// get lets one of its callers check the files each second.
func (f *credentialFiles) get(now instant) *credentials {
	if at := f.checkedAt.Load(); now-instant(at) >= fileCheckInterval && f.checkedAt.CompareAndSwap(at, int64(now)) {
		f.reload()
	}
	return f.current.Load()
}

// areNewerAfter reports whether the attempt has failed with credentials that have changed since.
func (f *credentialFiles) areNewerAfter(a *attempt) bool {
	if a.err == nil || (a.err.Code != "tls" && a.err.Kind != ErrUnauthenticated) {
		return false
	}
	f.reload()
	return f.current.Load() != a.credentials
}

func (f *credentialFiles) reload() {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	next := *f.current.Load()
	for _, part := range f.parts {
		if part.isRegular() {
			_ = part.load(&next) // A file is often missing or incomplete while it is replaced.
		}
	}
	if next != *f.current.Load() {
		f.current.Store(&next)
	}
}

// isRegular is false for a pipe, which can be read only once and would block a second reader.
func (p *credentialPart) isRegular() bool {
	for _, path := range p.paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}

// load changes c only if the files are valid and have changed. It compares their contents, because
// a replacement can keep the size and the modification time.
func (p *credentialPart) load(c *credentials) (err error) {
	contents, hasChanged := make([][]byte, len(p.paths)), p.contents == nil
	for i, path := range p.paths {
		if contents[i], err = readCredentials(p.names[i], path); err != nil {
			return err
		}
		hasChanged = hasChanged || !bytes.Equal(contents[i], p.contents[i])
	}
	if hasChanged {
		if err = p.apply(c, contents); err == nil {
			p.contents = contents
		}
	}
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

func (c *credentials) setToken(token string) {
	if token != "" {
		c.authorization = "Authorization: Bearer " + token + "\r\n"
		c.tokenID = shortHash([]byte(token))
	}
}

func applyToken(c *credentials, contents [][]byte) error {
	token, err := parseTokenFile(string(contents[0]))
	c.setToken(token)
	return err
}

// parseTokenFile returns the first token. Like multiraftctl, it checks the others too.
func parseTokenFile(text string) (first string, err error) {
	for _, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if line = strings.Trim(line, blanks); line == "" || line[0] == '#' {
			continue
		}
		token := strings.Join(tokenLinePattern.FindStringSubmatch(line)[1:], "")
		if !tokenPattern.MatchString(token) {
			return "", invalid("the token file must be in UTF-8 and have one token per line; " + tokenRule)
		}
		if first == "" {
			first = token
		}
	}
	if first == "" {
		return "", invalid("the token file has no token; put the token into its first line")
	}
	return first, nil
}

func applyCA(c *credentials, contents [][]byte) error {
	// A file that ends within a certificate is probably still being written.
	pem, authorities := contents[0], x509.NewCertPool()
	isCut := bytes.Count(pem, []byte("-----BEGIN")) > bytes.Count(pem, []byte("-----END"))
	if !authorities.AppendCertsFromPEM(pem) || (isCut && c.tls.RootCAs != nil) {
		return invalid("the CA file contains no PEM certificate; use the cluster's ca.crt")
	}
	c.tls = c.tls.Clone()
	c.tls.RootCAs = authorities
	return nil
}

func applyCertificate(c *credentials, contents [][]byte) error {
	pair, err := tls.X509KeyPair(contents[0], contents[1])
	if err != nil {
		return invalid("cannot load the client certificate: %v", err)
	}
	c.tls, c.certificateID = c.tls.Clone(), shortHash(pair.Certificate[0])
	// With the field Certificates, Go would withhold a certificate whose CA the server does not list.
	// A node lists only the CAs of users, although it accepts the certificates of nodes too.
	c.tls.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return nil
}
