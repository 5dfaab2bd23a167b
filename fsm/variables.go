package fsm

// UEFIVariables are what the firmware of an instance has stored, such as the order of its boot entries.
type UEFIVariables struct {
	Meta
	Node NodeID `cbor:"1,keyasint"` // that has saved them: its own file is at least as new
	Vars []byte `cbor:"2,keyasint"` // the file with the variables, compressed by gzip
	// First are the variables of the instance's image, in EC2's format, until a node has saved some. The image may be gone by the first start.
	First []byte `cbor:"3,keyasint,omitempty"`
}

// VariablesOf has a record for each instance whose firmware has stored something, or whose image had variables.
var VariablesOf = NewTable(Schema[InstanceID, UEFIVariables]{Name: "uefi-variables"})

func giveFirstVariables(w *Writer, i Instance) {
	if i.SecureBoot {
		image, _ := Images.Get(&w.View, i.Image)
		VariablesOf.Put(w, i.ID, UEFIVariables{First: image.Variables})
	}
}

// FirmwareState is what an instance has stored outside its volumes.
type FirmwareState struct {
	Variables *UEFIVariables `cbor:"1,keyasint,omitempty"`
	TPM       *TPM           `cbor:"2,keyasint,omitempty"`
}

func (s *FirmwareState) put(w *Writer, id InstanceID) {
	if s != nil && s.Variables != nil {
		VariablesOf.Put(w, id, *s.Variables)
	}
	if s != nil && s.TPM != nil {
		TPMs.Put(w, id, *s.TPM)
	}
}
