/** Only the entry points for Node.js import this file. See driver-loader.ts. */
import { provideDriver } from './driver-loader.ts'
import { RunDriver } from './run-driver.ts'

/**
 * Lets workers begin without loading a module. That would take real time in the simulator, and a
 * deploy may have replaced the files by then.
 */
export function linkDriver(): void {
  provideDriver(RunDriver)
}
