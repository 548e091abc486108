data_dir    = "/consul/data"
client_addr = "0.0.0.0"
retry_join  = ["consul1", "consul2", "consul3"]

disable_update_check = true

# A restart of this agent is then over in a second, long before slotkeeper's lease.
leave_on_terminate = false
