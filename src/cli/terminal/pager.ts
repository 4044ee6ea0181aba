import { spawnSync } from 'node:child_process'

/**
 * Prints a text; one that is longer than the terminal page by page, by PAGER or `less`, where that
 * is installed.
 */
export function printPaged(text: string): void {
  const { env, stdout } = process
  const lines = text.split('\n').length
  const [program = '', ...args] = (env.PAGER ?? 'less').split(/\s+/)
  // A terminal may not know its size.
  if (lines > (stdout.rows || lines) && program !== '') {
    const { error } = spawnSync(program, args, {
      input: text,
      stdio: ['pipe', 'inherit', 'inherit'],
      // As git sets it: colours stay, and the text is there afterwards.
      env: { LESS: 'FRX', ...env },
    })
    if (error === undefined) return
  }
  stdout.write(text)
}
