package nemcon

import (
	"net/url"
	"strings"
	"testing"
)

func TestAnAddressFindsItsParticipant(t *testing.T) {
	t.Setenv("NEMCON_SERVICES", "stock:8001=stock, billing_service=billing,https://bank.example=bank")
	settings := settingsOf(Config{})
	for address, wanted := range map[string]string{
		"http://stock:8001/reserve":     "stock",
		"http://ann:secret@STOCK:8001/": "stock",
		"http://stock:8002/":            "",
		"grpc://billing_service:50051/": "billing",
		"https://bank.example:443/":     "bank",
		"http://bank.example/":          "",
	} {
		parsed, _ := url.Parse(address)
		if found := settings.participantAt(parsed); found != wanted {
			t.Errorf("%s: found %q, wanted %q", address, found, wanted)
		}
	}
}

func TestAWrongSettingIsRefusedWithItsRemedy(t *testing.T) {
	for remedy, config := range map[string]Config{
		"http://127.0.0.1:7410": {URLs: []string{"127.0.0.1:7410"}},
		"without a path":        {Services: map[string]string{"stock/v1": "stock"}},
		"and a participant":     {Services: map[string]string{"stock": ""}},
		"https":                 {URLs: []string{"http://nemcon:7410"}, Token: "a"},
	} {
		if err := Configure(config); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%+v: found %v, wanted %q", config, err, remedy)
		}
	}
}
