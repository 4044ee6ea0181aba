/**
 * The command that explains something, as a shell takes it. It needs telemetry, so it is loaded
 * where there is something to explain.
 */
import { shellCommand } from '../../telemetry/index.ts'

export function explainCommand(kind: string, name: string): string {
  return shellCommand(`mpreg explain ${kind}`, name)
}
