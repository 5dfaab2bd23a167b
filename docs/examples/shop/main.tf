# A shop on top of the web tier: a database, a queue with workers, uploads, logs and an alarm. See ../../terraform.md.

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.46"
    }
  }
}

variable "domain" {
  description = "An existing public hosted zone. The site is www.DOMAIN."
  type        = string
}

variable "alarm_email" {
  description = "Who is told about errors."
  type        = string
  default     = null
}

module "web" {
  source = "../web"
  domain = var.domain
  application = {
    user_data        = local.user_data["web"]
    instance_profile = aws_iam_instance_profile.shop.name
  }
}

output "url" {
  value = module.web.url
}

output "certificate_arn" {
  value = module.web.certificate_arn
}
