# A stack written for AWS: it finds images by their publishers' identities, and configures the root as /dev/xvda.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "image" {} # imported with the root /dev/sda1, and given one of Canonical's parameters as its alias
variable "size" { default = 20 }

data "aws_ami" "ubuntu" {
  most_recent = true
  owners      = ["099720109477"]
  filter {
    name   = "name"
    values = ["ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-*"]
  }
}

data "aws_ami" "aliased" {
  most_recent = true
  owners      = ["099720109477"]
  filter {
    name   = "image-id"
    values = [var.image]
  }
}

data "aws_ssm_parameter" "debian" {
  name = "/aws/service/debian/release/12/latest/amd64"
}

resource "aws_vpc" "net" {
  cidr_block = "10.9.0.0/16"
}

resource "aws_subnet" "net" {
  vpc_id     = aws_vpc.net.id
  cidr_block = "10.9.0.0/24"
}

resource "aws_launch_template" "root" {
  for_each      = { pulled = data.aws_ssm_parameter.debian.insecure_value, imported = data.aws_ami.aliased.id }
  image_id      = each.value
  instance_type = "t3.nano"
  block_device_mappings {
    device_name = "/dev/xvda"
    ebs {
      volume_size           = var.size
      encrypted             = true
      delete_on_termination = true
    }
  }
}

resource "aws_instance" "root" {
  for_each  = aws_launch_template.root
  subnet_id = aws_subnet.net.id
  launch_template {
    id = each.value.id
  }
  lifecycle {
    postcondition {
      condition     = self.root_block_device[0].encrypted && self.root_block_device[0].volume_size == tonumber(var.size)
      error_message = "The mapping did not configure the root volume."
    }
    postcondition {
      condition     = length(self.ebs_block_device) == 0
      error_message = "The mapping added a second volume."
    }
  }
}
