/**
 * The code that drives runs is a third of the client, and few web pages need it. In a browser it is
 * therefore loaded by the first worker. Node.js has it from the start: see link-driver.ts.
 */
import type { RunDriver } from './run-driver.ts'

type DriverClass = typeof RunDriver

let linked: DriverClass | undefined

export function provideDriver(driver: DriverClass): void {
  linked = driver
}

export async function loadDriver(): Promise<DriverClass> {
  return linked ?? (await import('./run-driver.ts')).RunDriver
}
