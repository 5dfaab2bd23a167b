# A web tier behind an HTTPS load balancer. Nothing here is specific to Hive; see ../../terraform.md.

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

variable "release" {
  description = "Shown on the page. A change replaces the instances one by one."
  type        = number
  default     = 1
}

variable "application" {
  description = "What the instances run instead of the static page. It must listen on port 8080."
  type        = object({ user_data = string, instance_profile = string })
  default     = null
}

output "url" {
  value = "https://${aws_route53_record.www.fqdn}/"
}

output "certificate_arn" {
  value = aws_acm_certificate.www.arn
}

output "log_bucket" {
  value = aws_s3_bucket.logs.id
}

output "network" {
  value = {
    vpc_id            = aws_vpc.web.id
    subnet_ids        = aws_subnet.private[*].id
    security_group_id = aws_security_group.instances.id
  }
}

output "image_id" {
  value = data.aws_ssm_parameter.ubuntu.insecure_value
}
