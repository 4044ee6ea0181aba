import type { ChildProcess } from 'node:child_process'

/** Signals a child that was spawned with `detached`, and all processes that it has started. */
export function killProcessGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid === undefined) return
  try {
    process.kill(process.platform === 'win32' ? pid : -pid, signal)
  } catch {
    // The group has already ended.
  }
}
