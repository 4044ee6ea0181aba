import { createInterface } from 'node:readline/promises'
import { printable } from '../output/lines.ts'
import { EXIT_FAILURE } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'

/**
 * Asks a yes/no question on the terminal, and resolves with true only for a yes.
 * @param interrupted Called on Ctrl-C. By default, it ends the process.
 */
export async function confirmed(question: string, interrupted = abort): Promise<boolean> {
  // Input that has ended before the question would never close the interface.
  if (process.stdin.readableEnded) return false
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  lines.on('SIGINT', () => {
    interrupted()
    lines.close()
  })
  try {
    const ended = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
    return /^y(?:es)?$/i.test(
      (await Promise.race([lines.question(`${printable(question)} [y/N]: `), ended])).trim(),
    )
  } finally {
    lines.close()
  }
}

function abort(): void {
  notice('Aborted!')
  process.exit(EXIT_FAILURE)
}
