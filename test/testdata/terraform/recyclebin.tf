# Retention rules as Terraform's AWS provider makes them.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "days" { default = 7 }

resource "aws_rbin_rule" "tagged" {
  description   = "snapshots of production, for ${var.days} days"
  resource_type = "EBS_SNAPSHOT"
  tags          = { Days = var.days }

  resource_tags {
    resource_tag_key   = "env"
    resource_tag_value = "prod-${var.days}"
  }

  retention_period {
    retention_period_value = var.days
    retention_period_unit  = "DAYS"
  }
}

resource "aws_rbin_rule" "region" {
  resource_type = "EC2_IMAGE"

  retention_period {
    retention_period_value = var.days
    retention_period_unit  = "DAYS"
  }
}
