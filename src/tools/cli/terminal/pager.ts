import { spawnSync } from 'node:child_process'

/**
 * Prints text. If it is longer than the terminal, it goes through the pager in `PAGER`, or `less`,
 * provided that the pager is installed.
 */
export function printPaged(text: string): void {
  const { env, stdout } = process
  const lines = text.split('\n').length
  const [program = '', ...args] = (env.PAGER ?? 'less').split(/\s+/)
  // A terminal may not report its size, in which case the text is not paged.
  if (lines > (stdout.rows || lines) && program !== '') {
    const { error } = spawnSync(program, args, {
      input: text,
      stdio: ['pipe', 'inherit', 'inherit'],
      // These are the flags that git uses. They preserve colours and leave the text on screen after
      // the pager exits.
      env: { LESS: 'FRX', ...env },
    })
    if (error === undefined) return
  }
  stdout.write(text)
}
