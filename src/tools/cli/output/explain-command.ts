/**
 * Returns a shell-quoted `mpreg explain` command. This file depends on the telemetry module, so
 * callers load it only when they have something to explain.
 */
import { shellCommand } from '../../../core/telemetry/index.ts'

export function explainCommand(kind: string, name: string): string {
  return shellCommand(`mpreg explain ${kind}`, name)
}
