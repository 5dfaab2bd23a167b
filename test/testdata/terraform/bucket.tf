# A bucket with tags, which the provider reads through S3 Control. The provider has no configuration.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

resource "aws_s3_bucket" "photos" {
  bucket = "photos"
  tags   = { Team = "web" }
}
