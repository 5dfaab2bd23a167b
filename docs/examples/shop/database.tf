resource "aws_db_subnet_group" "shop" {
  subnet_ids = module.web.network.subnet_ids
}

resource "aws_security_group" "database" {
  vpc_id = module.web.network.vpc_id
  ingress {
    protocol        = "tcp"
    from_port       = 5432
    to_port         = 5432
    security_groups = [module.web.network.security_group_id]
  }
}

resource "aws_vpc_security_group_egress_rule" "database" {
  security_group_id            = module.web.network.security_group_id
  referenced_security_group_id = aws_security_group.database.id
  ip_protocol                  = "tcp"
  from_port                    = 5432
  to_port                      = 5432
}

resource "aws_db_instance" "shop" {
  identifier                  = "shop"
  engine                      = "postgres"
  engine_version              = "17"
  instance_class              = "db.t3.micro"
  allocated_storage           = 20
  storage_type                = "gp3"
  storage_encrypted           = true
  multi_az                    = true
  db_name                     = "shop"
  username                    = "shop"
  manage_master_user_password = true
  db_subnet_group_name        = aws_db_subnet_group.shop.name
  vpc_security_group_ids      = [aws_security_group.database.id]
  backup_retention_period     = 7
  skip_final_snapshot         = true # so that destroy leaves nothing; keep it in production
}
