package ui

import (
	"context"
	"net/http"

	qr "github.com/piglig/go-qr"
)

const (
	qrScale  = 6 // pixels for each module
	qrBorder = 4 // modules
)

type qrRequest struct {
	Text string `json:"text" maxLength:"2000"`
}

type qrResponse struct {
	PNG []byte `json:"png"`
}

func drawQR(_ context.Context, r qrRequest) (qrResponse, error) {
	code, err := qr.EncodeText(r.Text, qr.Low)
	if err != nil {
		return qrResponse{}, newError(http.StatusUnprocessableEntity, "the text does not fit into a QR code", "use a shorter text")
	}
	png, err := code.ToPNGBytes(qr.NewQrCodeImgConfig(qrScale, qrBorder))
	return qrResponse{png}, err
}
