package s3

import (
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// The bytes of all classes below the standard ones move to the cold places, if the cluster has some (coldstorage.go). Objects of the archive classes
// must be restored before they can be read, as in S3 (restore.go).

// storageClasses are those that an object can have. A lifecycle rule moves objects only to a class with a higher number.
var storageClasses = map[types.StorageClass]int{
	types.StorageClassStandard: 1, types.StorageClassReducedRedundancy: 1, types.StorageClassStandardIa: 2,
	types.StorageClassIntelligentTiering: 3, types.StorageClassOnezoneIa: 4, types.StorageClassGlacierIr: 4,
	types.StorageClassGlacier: 5, types.StorageClassDeepArchive: 6,
}

// checkClass refuses a storage class that an object cannot have.
func checkClass(class types.StorageClass) error {
	if class == "" || storageClasses[class] > 0 {
		return nil
	}
	return invalidStorageClass.with("StorageClassRequested", string(class))
}

// colder reports whether a lifecycle rule may move an object to a class.
func colder(h *fsm.ObjectHead, class types.TransitionStorageClass) bool {
	return storageClasses[types.StorageClass(class)] > storageClasses[types.StorageClass(listedClass(h))]
}

// isCold reports whether an object's class is one for rarely read objects.
func isCold(h *fsm.ObjectHead) bool {
	return storageClasses[types.StorageClass(h.Class)] > storageClasses[types.StorageClassStandard]
}

// storedClass returns the storage class as records have it.
func storedClass(class types.StorageClass) string {
	if class == types.StorageClassStandard {
		return ""
	}
	return string(class)
}

// listedClass returns the storage class for a listing.
func listedClass(h *fsm.ObjectHead) string {
	if h.Class == "" {
		return string(types.StorageClassStandard)
	}
	return h.Class
}
