package config

import "sync"

// Live holds the settings of a running daemon. Those that apply at once follow Update, and the others stay as
// they were at the start. It is safe for concurrent use.
type Live struct {
	mu      sync.Mutex
	current Config
	changed chan struct{}
}

// NewLive returns a Live that starts with c.
func NewLive(c Config) *Live { return &Live{current: c, changed: make(chan struct{})} }

// Get returns the present settings.
func (l *Live) Get() Config {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// Changed returns a channel that is closed at the next change. To miss none, call it before Get.
func (l *Live) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// Update takes from next the settings that apply at once.
func (l *Live) Update(next Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	differs := false
	wanted := next.settings()
	for i, s := range l.current.settings() {
		if s.atOnce && !s.field.equals(wanted[i].field) {
			s.field.copyFrom(wanted[i].field)
			differs = true
		}
	}
	if differs {
		close(l.changed)
		l.changed = make(chan struct{})
	}
}

// AppliesAtOnce reports whether key is a setting that changes without a restart.
func AppliesAtOnce(key string) bool {
	s, err := new(Config).find(key)
	return err == nil && s.atOnce
}
