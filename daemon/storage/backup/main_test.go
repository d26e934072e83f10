package backup_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.ShareMemory()
	m.Run()
}
