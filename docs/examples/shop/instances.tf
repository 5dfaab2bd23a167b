data "aws_region" "current" {}

locals {
  user_data = { for role in ["web", "worker"] : role => <<-END
    #!/bin/sh
    export AWS_ENDPOINT_URL=http://aws.internal AWS_REGION=${data.aws_region.current.region}
    export BUCKET=${aws_s3_bucket.shop.id} QUEUE=${aws_sqs_queue.orders.url} LOG_GROUP=${aws_cloudwatch_log_group.shop.name}
    export SECRET='${aws_db_instance.shop.master_user_secret[0].secret_arn}'
    export DATABASE='host=${aws_db_instance.shop.address} dbname=shop sslmode=verify-full sslrootcert=/tmp/rds.pem'
    cd /tmp
    busybox wget -q -O rds.pem $AWS_ENDPOINT_URL/-/rds/global-bundle.pem
    busybox wget -q -O shop $AWS_ENDPOINT_URL/$BUCKET/${aws_s3_object.program.key}
    chmod +x shop
    setsid sh -c 'while :; do ./shop ${role}; sleep 1; done' >shop.log 2>&1 &
  END
  }
}

resource "aws_iam_role" "shop" {
  name_prefix = "shop-"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { Service = "ec2.amazonaws.com" }, Action = "sts:AssumeRole" }]
  })
}

resource "aws_iam_role_policy" "shop" {
  role = aws_iam_role.shop.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [for resource, actions in {
      "${aws_s3_bucket.shop.arn}/uploads/*"                   = ["s3:PutObject"]
      "${aws_cloudwatch_log_group.shop.arn}:*"                = ["logs:CreateLogStream", "logs:PutLogEvents"]
      (aws_sqs_queue.orders.arn)                              = ["sqs:SendMessage", "sqs:ReceiveMessage", "sqs:DeleteMessage"]
      (aws_db_instance.shop.master_user_secret[0].secret_arn) = ["secretsmanager:GetSecretValue"]
    } : { Effect = "Allow", Action = actions, Resource = resource }]
  })
}

resource "aws_iam_instance_profile" "shop" {
  role = aws_iam_role_policy.shop.role
}

resource "aws_launch_template" "worker" {
  image_id               = module.web.image_id
  instance_type          = "t3.micro"
  vpc_security_group_ids = [module.web.network.security_group_id]
  user_data              = base64encode(local.user_data["worker"])
  iam_instance_profile {
    name = aws_iam_instance_profile.shop.name
  }
}

resource "aws_autoscaling_group" "worker" {
  min_size            = 2
  max_size            = 4
  vpc_zone_identifier = module.web.network.subnet_ids
  launch_template {
    id      = aws_launch_template.worker.id
    version = aws_launch_template.worker.latest_version
  }
  instance_refresh {
    strategy = "Rolling"
  }
}
