# One task on each database host runs the agent, which runs PostgreSQL. See docs/containers-and-nomad.md.

variable "scope" {
  description = "The name of the cluster."
  default     = "shop"
}

variable "members" {
  description = "How many Nomad clients have the metadata slotkeeper_scope = <scope>."
  default     = 3
}

variable "bin_dir" {
  description = "The directory of PostgreSQL's programs."
  default     = "/usr/lib/postgresql/18/bin"
}

variable "memory_mb" {
  description = "The memory for the agent and the server together."
  default     = 2048
}

job "slotkeeper" {
  # The data is on the hosts, so each member has its own.
  constraint {
    attribute = "${meta.slotkeeper_scope}"
    value     = var.scope
  }
  constraint {
    distinct_hosts = true
  }

  group "member" {
    count = var.members

    network {
      port "postgres" { static = 5432 }
      port "rest" { static = 8008 }
    }

    # One member at a time, and the next only when this one has caught up.
    update {
      max_parallel      = 1
      min_healthy_time  = "30s"
      healthy_deadline  = "1h"
      progress_deadline = "0"
    }

    restart {
      attempts = 10
      interval = "1m"
      delay    = "2s"
      mode     = "delay"
    }

    # Failover is slotkeeper's job. A server keeps running while its Nomad client is cut off.
    disconnect {
      lost_after = "720h"
      replace    = false
    }

    task "agent" {
      # Only root can enter Nomad's data directory. The agent runs PostgreSQL as postgres.
      driver = "raw_exec"

      config {
        command = "slotkeeper"
        args    = ["agent", "${NOMAD_SECRETS_DIR}/slotkeeper.yml"]
      }

      # The agent shuts the server down and hands over. The client's max_kill_timeout must allow this much.
      kill_signal  = "SIGTERM"
      kill_timeout = "2m"

      resources {
        cpu    = 500
        memory = var.memory_mb
      }

      service {
        name = "${var.scope}-agent"
        port = "rest"
        check {
          type     = "http"
          path     = "/readiness"
          interval = "5s"
          timeout  = "4s"
        }
      }

      template {
        destination   = "secrets/slotkeeper.yml"
        perms         = "600"
        change_mode   = "signal"
        change_signal = "SIGHUP"
        data          = <<-YAML
          {{- with nomadVar "nomad/jobs/slotkeeper" }}
          scope: ${jsonencode(var.scope)}
          name: {{ env "node.unique.name" | toJSON }}
          ha: manage
          consul:
            host: 127.0.0.1:8500
            {{- with .consul_token.Value }}
            token: {{ . | toJSON }}
            {{- end }}
          restapi:
            listen: 0.0.0.0:{{ env "NOMAD_PORT_rest" }}
            connect_address: {{ env "NOMAD_ADDR_rest" | toJSON }}
            authentication: { username: operator, password: {{ .rest_password.Value | toJSON }} }
          bootstrap:
            initdb: [data-checksums, encoding: UTF8]
            dcs:
              synchronous_mode: true
              postgresql:
                use_pg_rewind: true
                parameters: { wal_level: logical }
          postgresql:
            listen: 0.0.0.0:{{ env "NOMAD_PORT_postgres" }}
            connect_address: {{ env "NOMAD_ADDR_postgres" | toJSON }}
            data_dir: ${jsonencode("/var/lib/postgresql/${var.scope}")}
            bin_dir: ${jsonencode(var.bin_dir)}
            pg_hba:
              - local all all peer
              - host all all samenet scram-sha-256
              - host replication replicator samenet scram-sha-256
            authentication:
              superuser: { username: postgres, password: {{ .superuser_password.Value | toJSON }} }
              replication: { username: replicator, password: {{ .replication_password.Value | toJSON }} }
          {{- end }}
        YAML
      }
    }
  }
}
