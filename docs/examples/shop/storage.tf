resource "aws_s3_bucket" "shop" {
  bucket_prefix = "shop-"
  force_destroy = true
}

# The instances download the program before they have an SDK to sign requests with.
resource "aws_s3_bucket_policy" "release" {
  bucket = aws_s3_bucket.shop.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = "*"
      Action    = "s3:GetObject"
      Resource  = "${aws_s3_bucket.shop.arn}/release/*"
      Condition = { StringEquals = { "aws:SourceVpc" = module.web.network.vpc_id } }
    }]
  })
}

resource "aws_s3_object" "program" {
  bucket = aws_s3_bucket_policy.release.bucket
  key    = "release/${filesha256("${path.module}/shop")}"
  source = "${path.module}/shop"
}

resource "aws_sqs_queue" "failed" {
  name_prefix = "failed-orders-"
}

resource "aws_sqs_queue" "orders" {
  name_prefix    = "orders-"
  redrive_policy = jsonencode({ deadLetterTargetArn = aws_sqs_queue.failed.arn, maxReceiveCount = 20 })
}
