package protocol

import (
	"cmp"
	"compress/gzip"
	"io"
	"net/http"
	"reflect"
	"strings"
)

// Documents is set for a service of awsQuery that also speaks protocols of documents: awsJson1_0 and rpcv2Cbor. Clients choose; newer
// SDKs take the last one. https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html
type Documents struct {
	// Target is the service's name in X-Amz-Target, and in the path of rpcv2Cbor.
	Target string
	// Shapes has the names that errors have in documents, by their codes, where they differ.
	Shapes map[string]string
}

// speech is the protocol of one request.
type speech uint8

const (
	speaksQuery speech = iota
	speaksJSON
	speaksCBOR
)

const (
	cborHeader = "Smithy-Protocol"
	cborName   = "rpc-v2-cbor"
)

// speechOf tells in which protocol a client asks, and wants to be answered.
func (a *API) speechOf(r *http.Request) speech {
	switch {
	case a.Service.Documents == nil:
	case r.Header.Get(cborHeader) == cborName:
		return speaksCBOR
	case r.Header.Get("X-Amz-Target") != "":
		return speaksJSON
	}
	return speaksQuery
}

// HasDocument tells whether the body of a request to a service of awsQuery is a document in place of a form.
func (a *API) HasDocument(r *http.Request) bool { return a.speechOf(r) != speaksQuery }

// routeDocument finds the operation in X-Amz-Target or in the path: /service/NAME/operation/OPERATION.
func (a *API) routeDocument(t *table, r *http.Request) (*Operation, error) {
	name, ok := cutTarget(r.Header.Get("X-Amz-Target"), a.Service.Documents.Target)
	if a.speechOf(r) == speaksCBOR {
		name, ok = strings.CutPrefix(r.URL.Path, "/service/"+a.Service.Documents.Target+"/operation/")
	}
	if !ok || r.Method != http.MethodPost {
		return nil, a.dialect.missingAction()
	}
	if op := t.ops[name]; op != nil {
		return op, nil
	}
	return nil, a.dialect.unknownAction(name, "", a.Version)
}

func (a *API) decodeDocument(op *Operation, r *http.Request, body io.Reader, in reflect.Value) error {
	if op.input == "-" {
		return nil
	}
	doc, err := io.ReadAll(io.LimitReader(body, maxInflated+1))
	if err != nil {
		return err
	}
	if doc, err = a.Inflate(r, doc); err != nil {
		return err
	}
	reader := jsonReader{dialect: a.dialect, lenient: a.lenient}
	var value any
	switch {
	case len(doc) == 0:
		value = map[string]any{}
	case a.speechOf(r) == speaksCBOR:
		value, err = readCBOR(doc)
	default:
		value, err = parseJSON(doc)
	}
	if err != nil {
		return a.dialect.malformed(err.Error())
	}
	return reader.value(op.in, timeDefault, op.in.name, value, in)
}

// maxInflated is how many bytes a compressed body may have once it is read. A form or document of 1 MiB is the most that can be sent.
const maxInflated = 8 << 20

// Inflate returns the bytes of a body that is compressed with gzip, as SDKs send large ones of PutMetricData. Bodies of other services
// and other bodies stay as they are.
func (a *API) Inflate(r *http.Request, body []byte) ([]byte, error) {
	if a.Service.Documents == nil || !strings.EqualFold(r.Header.Get("Content-Encoding"), "gzip") {
		return body, nil
	}
	z, err := gzip.NewReader(strings.NewReader(string(body)))
	if err != nil {
		return nil, a.dialect.malformed("its Content-Encoding is gzip, but its body is not gzip-compressed")
	}
	out, err := io.ReadAll(io.LimitReader(z, maxInflated+1))
	if err != nil {
		return nil, a.dialect.malformed("its compressed body cannot be read")
	}
	if len(out) > maxInflated {
		return nil, Errorf(http.StatusRequestEntityTooLarge, "RequestEntityTooLarge", "The request is larger than %d bytes.", maxInflated)
	}
	return out, nil
}

// EncodeFor answers as Encode does, in the protocol of the request.
func (a *API) EncodeFor(r *http.Request, w http.ResponseWriter, op *Operation, requestID string, output any) error {
	in := a.speechOf(r)
	if in == speaksQuery {
		if a.WantsJSON(r) {
			return a.EncodeJSON(w, op, requestID, output)
		}
		return a.Encode(w, op, requestID, output)
	}
	v, err := a.outputOf(op, output)
	if err != nil {
		return err
	}
	setRequestID(w.Header(), a.Service.Protocol, requestID)
	if in == speaksJSON {
		return send(w, op.status, jsonDocument, appendJSON(nil, op.out, timeEpoch, v))
	}
	w.Header()[cborHeader] = []string{cborName}
	if op.output == "-" {
		w.Header()["Content-Length"] = []string{"0"}
		w.WriteHeader(op.status)
		return nil
	}
	return sendCBOR(w, op.status, cborValue(op.out, v))
}

const (
	jsonDocument = "application/x-amz-json-1.0"
	cborDocument = "application/cbor"
)

// sendDocumentError answers with the shape's name as __type. Its header has the code that clients of awsQuery know the error by. Some
// shapes have a Message and some a message, so both are there.
func (a *API) sendDocumentError(w http.ResponseWriter, in speech, status int, e *Error) error {
	w.Header()["X-Amzn-Query-Error"] = []string{e.Code + ";" + faultOf(status)}
	members := append([]Field{{"__type", cmp.Or(a.Service.Documents.Shapes[e.Code], e.Code)}, {"message", e.Message}, {"Message", e.Message}}, e.Fields...)
	if in == speaksCBOR {
		w.Header()[cborHeader] = []string{cborName}
		body := map[string]string{}
		for _, f := range members {
			body[f.Name] = cborText(f.Value)
		}
		return sendCBOR(w, status, body)
	}
	b := []byte{'{'}
	for i, f := range members {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendText(append(appendText(b, f.Name), ':'), f.Value)
	}
	return send(w, status, jsonDocument, append(b, '}'))
}
