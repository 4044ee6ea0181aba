import { createInterface } from 'node:readline/promises'
import { EXIT_FAILURE } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'

/**
 * Asks on the terminal. True only for a yes.
 * @param interrupted by Ctrl-C; default: the process ends
 */
export async function confirmed(question: string, interrupted = abort): Promise<boolean> {
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  lines.on('SIGINT', () => {
    interrupted()
    lines.close()
  })
  try {
    const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
    return /^y(?:es)?$/i.test(
      (await Promise.race([lines.question(`${question} [y/N]: `), ended])).trim(),
    )
  } finally {
    lines.close()
  }
}

function abort(): void {
  notice('Aborted!')
  process.exit(EXIT_FAILURE)
}
