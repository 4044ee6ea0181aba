import { hostname } from 'node:os'

/** Nodes know a command by this name, whichever file has started it, and report no change. */
export const COMMAND_PROGRAM = { program: 'mpreg', pid: process.pid, host: hostname() }
