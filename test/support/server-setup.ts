// A vitest setup file for every suite that starts servers.
