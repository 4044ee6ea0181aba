/** The command line and the dashboard share this choice, so this file imports nothing. */

/**
 * Returns the command that a problem shows below `mpreg investigate`, or an empty string. An
 * investigation has the measurements that `mpreg work show` would print.
 */
export function specificCommand(problem: {
  readonly command: string
  readonly investigate_command?: string | undefined
}): string {
  const { command, investigate_command: first } = problem
  return first !== undefined && command.startsWith('mpreg work show ') ? '' : command
}
