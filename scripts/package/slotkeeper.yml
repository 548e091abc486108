# The configuration of this host's agent. Run `slotkeeper init` to fill it in from the running server and from Consul.
# `slotkeeper settings` lists every setting. See also `man slotkeeper`.
