/** Loads the supervisor's code, which only a supervisor needs. */
export function loadSupervisor(): Promise<typeof import('./supervisor/supervise.ts')> {
  return import('./supervisor/supervise.ts')
}
