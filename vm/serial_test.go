//go:build system

package vm

import (
	"bytes"
	"errors"
	"image/jpeg"
	"io"
	"net"
	"testing"
	"time"
)

// reads returns what comes from a connection until it has the text.
func reads(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	var got []byte
	for buf := make([]byte, 100); !bytes.Contains(got, []byte(want)); {
		n, err := conn.Read(buf)
		if got = append(got, buf[:n]...); err != nil {
			t.Fatalf("%q came, and then %v", got, err)
		}
	}
}

func TestSeveralPeopleShareTheSerialConsole(t *testing.T) {
	w := newWorld(t)
	if _, err := New(w.cfg); err != nil {
		t.Fatal(err)
	}
	w.launch(nil)
	w.start()
	if _, err := w.agent.Open(t.Context(), "i-0fedcba9876543210", Serial); !errors.Is(err, ErrNotHere) {
		t.Errorf("another instance: %v", err)
	}
	w.booted()
	one, err := w.agent.Open(t.Context(), instance, Serial)
	if err != nil {
		t.Fatal(err)
	}
	two, err := w.agent.Open(t.Context(), instance, Serial)
	if err != nil {
		t.Fatal(err)
	}
	w.disks.tell('p')
	reads(t, one, "P")
	reads(t, two, "P")
	w.untilConsole("+P") // what they saw is kept too
	if err := errors.Join(one.Close(), two.Close()); err != nil {
		t.Fatal(err)
	}
	w.untilTrue("the ring buffer has the console again", func() bool { return w.agent.guests[instance].onLine() == nil })
	again, err := w.agent.Open(t.Context(), instance, Serial)
	if err != nil {
		t.Fatal(err)
	}
	w.disks.tell('o')
	reads(t, again, "!")
	if _, err := io.ReadAll(again); err != nil { // QEMU ends, and so does the connection
		t.Error(err)
	}
	w.untilConsole("+P!")
}

func TestTheScreenSpeaksVNC(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	w.booted()
	screen, err := w.agent.Open(t.Context(), instance, Screen)
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	reads(t, screen, "RFB 003.008\n")
	shot, err := w.agent.Screenshot(t.Context(), instance, true)
	if err != nil {
		t.Fatal(err)
	}
	if picture, err := jpeg.Decode(bytes.NewReader(shot)); err != nil || picture.Bounds().Dx() < 640 {
		t.Errorf("a picture of %d bytes: %v", len(shot), err)
	}
	if _, err := w.agent.Screenshot(t.Context(), "i-0fedcba9876543210", false); !errors.Is(err, ErrNotHere) {
		t.Errorf("another instance: %v", err)
	}
	if err := w.agent.Interrupt(t.Context(), instance); err != nil {
		t.Error(err)
	}
	if err := w.agent.Interrupt(t.Context(), "i-0fedcba9876543210"); !errors.Is(err, ErrNotHere) {
		t.Errorf("another instance: %v", err)
	}
	if _, err := w.agent.Variables("i-0fedcba9876543210"); !errors.Is(err, ErrNotHere) {
		t.Errorf("another instance: %v", err)
	}
	if _, err := w.agent.Open(t.Context(), instance, "door"); err == nil {
		t.Error("a way that there is not was opened")
	}
}
