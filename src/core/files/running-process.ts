/**
 * Returns whether a process is running on this host, for example the one that a lock file names.
 */
export function isProcessRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    // EPERM means that the process exists, but this user may not signal it.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
