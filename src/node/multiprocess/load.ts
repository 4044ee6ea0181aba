/** Only a supervisor loads its code. */
export function loadSupervisor(): Promise<typeof import('./supervisor/supervise.ts')> {
  return import('./supervisor/supervise.ts')
}
