# The resources and data sources of Terraform's AWS provider for instances, volumes, snapshots and images. The second round changes
# what can be changed in place.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "image" {}
variable "round" { default = 1 }

locals {
  first = tonumber(var.round) == 1
  zone  = data.aws_availability_zones.all.names[0]
  other = "111122223333"
}

data "aws_availability_zones" "all" {}

resource "aws_vpc" "net" {
  cidr_block = "10.7.0.0/16"
}

resource "aws_subnet" "net" {
  vpc_id            = aws_vpc.net.id
  cidr_block        = "10.7.1.0/24"
  availability_zone = local.zone
}

resource "aws_security_group" "net" {
  count  = 2
  vpc_id = aws_vpc.net.id
}

resource "aws_key_pair" "admin" {
  key_name   = "admin"
  public_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g admin"
}

resource "aws_kms_key" "disks" {
  deletion_window_in_days = 7
}

resource "aws_iam_role" "app" {
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_instance_profile" "app" {
  count = 2
  role  = aws_iam_role.app.name
}

# Instances

resource "aws_placement_group" "each" {
  for_each        = toset(["cluster", "spread", "partition"])
  name            = each.key
  strategy        = each.key
  partition_count = each.key == "partition" ? 3 : null
  spread_level    = each.key == "spread" ? "rack" : null
  tags            = { Round = var.round }
}

resource "aws_ec2_capacity_reservation" "room" {
  instance_type           = "t3.nano"
  instance_platform       = "Linux/UNIX"
  availability_zone       = local.zone
  instance_count          = local.first ? 1 : 2
  instance_match_criteria = "targeted"
}

resource "aws_instance" "full" {
  ami                                  = var.image
  instance_type                        = local.first ? "t3.nano" : "t3.micro"
  subnet_id                            = aws_subnet.net.id
  private_ip                           = "10.7.1.10"
  secondary_private_ips                = local.first ? ["10.7.1.11"] : ["10.7.1.12"]
  vpc_security_group_ids               = [aws_security_group.net[local.first ? 0 : 1].id]
  iam_instance_profile                 = aws_iam_instance_profile.app[local.first ? 0 : 1].name
  key_name                             = aws_key_pair.admin.key_name
  placement_group                      = aws_placement_group.each["partition"].name
  placement_partition_number           = 2
  user_data                            = "#!/bin/sh\necho ${var.round}\n"
  source_dest_check                    = !local.first
  monitoring                           = local.first
  ebs_optimized                        = true
  disable_api_termination              = local.first
  disable_api_stop                     = false
  instance_initiated_shutdown_behavior = local.first ? "terminate" : "stop"
  tags                                 = { Name = "full", Round = var.round }

  root_block_device {
    volume_type = local.first ? "gp2" : "gp3"
    volume_size = local.first ? 1 : 2
    encrypted   = true
    kms_key_id  = aws_kms_key.disks.arn
    tags        = { Round = var.round }
  }
  ebs_block_device {
    device_name = "/dev/sdf"
    volume_type = "gp3"
    volume_size = 8
    iops        = 3100
    throughput  = 150
  }
  credit_specification { cpu_credits = local.first ? "standard" : "unlimited" }
  maintenance_options { auto_recovery = local.first ? "disabled" : "default" }
  enclave_options { enabled = false }
  metadata_options {
    http_tokens                 = local.first ? "required" : "optional"
    http_put_response_hop_limit = local.first ? 2 : 3
    instance_metadata_tags      = local.first ? "enabled" : "disabled"
  }
  private_dns_name_options {
    hostname_type                     = "resource-name"
    enable_resource_name_dns_a_record = local.first
  }
}

resource "aws_launch_template" "full" {
  name                    = "full"
  description             = "round ${var.round}"
  update_default_version  = true
  image_id                = var.image
  instance_type           = "t3.nano"
  key_name                = aws_key_pair.admin.key_name
  user_data               = base64encode("#cloud-config\n")
  ebs_optimized           = true
  disable_api_stop        = false
  disable_api_termination = false

  block_device_mappings {
    device_name = "/dev/sdg"
    ebs {
      volume_size           = 1
      volume_type           = "gp3"
      encrypted             = true
      delete_on_termination = true
    }
  }
  network_interfaces {
    subnet_id             = aws_subnet.net.id
    security_groups       = [aws_security_group.net[0].id]
    delete_on_termination = true
  }
  capacity_reservation_specification {
    capacity_reservation_target { capacity_reservation_id = aws_ec2_capacity_reservation.room.id }
  }
  cpu_options {
    core_count       = 1
    threads_per_core = 1
  }
  credit_specification { cpu_credits = "standard" }
  hibernation_options { configured = false }
  iam_instance_profile { arn = aws_iam_instance_profile.app[0].arn }
  metadata_options { http_tokens = "required" }
  monitoring { enabled = true }
  placement { tenancy = "default" }
  tag_specifications {
    resource_type = "volume"
    tags          = { From = "template" }
  }
}

resource "aws_instance" "templated" {
  launch_template {
    id      = aws_launch_template.full.id
    version = 1
  }
  lifecycle {
    ignore_changes = [user_data] # the provider does not expect the template's
  }
}

resource "aws_network_interface" "own" {
  subnet_id = aws_subnet.net.id
}

resource "aws_instance" "plain" {
  ami           = var.image
  instance_type = "t2.nano"
  volume_tags   = { Round = var.round }
  network_interface {
    network_interface_id = aws_network_interface.own.id
    device_index         = 0
  }
}

resource "aws_ec2_instance_state" "plain" {
  instance_id = aws_instance.plain.id
  state       = local.first ? "stopped" : "running"
  force       = true
}

resource "aws_ec2_instance_metadata_defaults" "account" {
  http_put_response_hop_limit = local.first ? 2 : 3
}

resource "aws_ec2_serial_console_access" "account" {
  enabled = local.first
}

# Volumes and snapshots

resource "aws_ebs_volume" "data" {
  availability_zone = local.zone
  type              = local.first ? "gp3" : "io2"
  size              = local.first ? 8 : 9
  iops              = local.first ? 3000 : 400
  tags              = { Name = "data" }
}

resource "aws_volume_attachment" "data" {
  device_name                    = "/dev/sdh"
  volume_id                      = aws_ebs_volume.data.id
  instance_id                    = aws_instance.templated.id
  stop_instance_before_detaching = true
}

resource "aws_ebs_snapshot" "data" {
  volume_id   = aws_ebs_volume.data.id
  description = "of data"
  tags        = { Round = var.round }
}

resource "aws_ebs_snapshot_copy" "data" {
  source_snapshot_id = aws_ebs_snapshot.data.id
  source_region      = substr(local.zone, 0, length(local.zone) - 1)
  encrypted          = true
  kms_key_id         = aws_kms_key.disks.arn
}

resource "aws_snapshot_create_volume_permission" "data" {
  snapshot_id = aws_ebs_snapshot.data.id
  account_id  = local.other
}

resource "aws_ebs_fast_snapshot_restore" "data" {
  snapshot_id       = aws_ebs_snapshot.data.id
  availability_zone = local.zone
}

resource "aws_ebs_volume" "restored" {
  availability_zone = local.zone
  snapshot_id       = aws_ebs_snapshot_copy.data.id
}

resource "aws_ebs_default_kms_key" "account" {
  key_arn = aws_kms_key.disks.arn
}

resource "aws_ebs_encryption_by_default" "account" {
  enabled    = !local.first
  depends_on = [aws_instance.full, aws_instance.plain, aws_instance.templated, aws_ebs_volume.data]
}

resource "aws_ebs_snapshot_block_public_access" "account" {
  state = local.first ? "block-new-sharing" : "block-all-sharing"
}

# Images

resource "aws_ami" "registered" {
  name                = "registered"
  description         = "round ${var.round}"
  virtualization_type = "hvm"
  root_device_name    = "/dev/xvda"
  boot_mode           = "uefi-preferred"
  ena_support         = true
  imds_support        = "v2.0"
  deprecation_time    = local.first ? timeadd(plantimestamp(), "2400h") : null
  ebs_block_device {
    device_name = "/dev/xvda"
    snapshot_id = aws_ebs_snapshot.data.id
    volume_type = "gp3"
  }
  ephemeral_block_device {
    device_name  = "/dev/sdb"
    virtual_name = "ephemeral0"
  }
  lifecycle {
    ignore_changes = [deprecation_time]
  }
}

resource "aws_ami_copy" "copy" {
  name              = "copy"
  source_ami_id     = var.image
  source_ami_region = substr(local.zone, 0, length(local.zone) - 1)
  encrypted         = true
  tags              = { Round = var.round }
}

resource "aws_ami_from_instance" "golden" {
  name                    = "golden"
  source_instance_id      = aws_instance.full.id
  snapshot_without_reboot = true
}

resource "aws_ami_launch_permission" "registered" {
  image_id   = aws_ami.registered.id
  account_id = local.other
}

resource "aws_ec2_image_block_public_access" "account" {
  state = local.first ? "block-new-sharing" : "unblocked"
}

# Data sources

data "aws_instance" "full" {
  instance_id   = aws_instance.full.id
  get_user_data = true
}

data "aws_instances" "full" {
  instance_tags = { Name = aws_instance.full.tags.Name }
}

data "aws_ami" "golden" {
  owners      = ["self"]
  most_recent = true
  name_regex  = "^${aws_ami_from_instance.golden.name}$"
}

data "aws_ebs_volume" "data" {
  filter {
    name   = "attachment.instance-id"
    values = [aws_volume_attachment.data.instance_id]
  }
  filter {
    name   = "tag:Name"
    values = ["data"]
  }
}

data "aws_ebs_snapshot" "data" {
  snapshot_ids = [aws_ebs_snapshot.data.id]
}

data "aws_launch_template" "full" {
  id = aws_launch_template.full.id
}

data "aws_ec2_instance_type" "micro" {
  instance_type = "t3.micro"
}

data "aws_ec2_instance_type_offering" "small" {
  preferred_instance_types = ["t3.micro", "t2.micro"]
}
