data "aws_ssm_parameter" "ubuntu" {
  name = "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id"
}

locals {
  # Ubuntu includes BusyBox, so the instances need no route to the internet.
  static_page = <<-END
    #!/bin/sh
    mkdir -p /srv/www
    echo "release ${var.release} on $(hostname)" >/srv/www/index.html
    busybox httpd -p 8080 -h /srv/www
  END
}

resource "aws_launch_template" "web" {
  image_id               = data.aws_ssm_parameter.ubuntu.insecure_value
  instance_type          = "t3.micro"
  vpc_security_group_ids = [aws_security_group.instances.id]
  user_data              = base64encode(var.application == null ? local.static_page : var.application.user_data)

  dynamic "iam_instance_profile" {
    for_each = var.application[*].instance_profile
    content {
      name = iam_instance_profile.value
    }
  }
}

resource "aws_autoscaling_group" "web" {
  min_size                  = 2
  max_size                  = 4
  vpc_zone_identifier       = aws_subnet.private[*].id
  target_group_arns         = [aws_lb_target_group.web.arn]
  health_check_type         = "ELB"
  health_check_grace_period = 180
  launch_template {
    id      = aws_launch_template.web.id
    version = aws_launch_template.web.latest_version
  }
  instance_refresh {
    strategy = "Rolling"
    preferences {
      min_healthy_percentage = 100
      max_healthy_percentage = 150
      instance_warmup        = 10
    }
  }
}
