//go:build system && nightly

package test

import "testing"

// TestADatabaseLosesNothingInAHundredLosses is TestADatabaseLosesNothingWithItsNode a hundred times.
//
//hive:test databases 60m
func TestADatabaseLosesNothingInAHundredLosses(t *testing.T) { databaseSurvives(t, 100) }
