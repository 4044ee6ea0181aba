/**
 * The default Ctrl-C handling for commands that need no cleanup: print `Aborted!` and exit with
 * code 1. A command that shuts down gracefully, such as a server or a watch, installs its own
 * signal listener, and the default handler then does nothing.
 */
import { EXIT_FAILURE } from '../output/outcome.ts'

/**
 * The signals that terminate a process unless it handles them. They come from Ctrl-C, `kill`, a
 * closed terminal, and Ctrl-\ respectively.
 */
export const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const

export function abortOnInterrupt(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) > 1) return
      process.stderr.write('Aborted!\n')
      process.exit(EXIT_FAILURE)
    })
  }
}

/**
 * For a command whose exit code 1 is an answer. It exits as shells report a signal, with 128 plus
 * the signal's number.
 */
export function abortWithSignalCode(): void {
  for (const [signal, code] of Object.entries({ SIGINT: 130, SIGTERM: 143 })) {
    process.on(signal, () => {
      process.stderr.write('Aborted!\n')
      process.exit(code)
    })
  }
}
