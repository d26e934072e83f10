package chunks

import "testing"

func TestStorableLeavesTwiceTheReserve(t *testing.T) {
	sdCard := Capacity{Free: 3 << 30, Total: 8 << 30, Reserve: 1 << 30}
	if got := sdCard.Storable(); got != 1<<30 {
		t.Errorf("%d bytes can be stored", got)
	}
}
