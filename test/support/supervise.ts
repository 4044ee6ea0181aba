/**
 * Runs a node as systemd does with `Restart=on-failure`, restarting it whenever it exits with an
 * error.
 */
import { type Running, startMpreg } from './run-mpreg.ts'

export interface Supervised {
  /** The exit codes of the node so far. */
  readonly codes: readonly (number | null)[]
  end(): Promise<void>
}

/** @param options The options for `mpreg server start`. */
export function supervise(
  options: readonly string[],
  environment: Record<string, string>,
): Supervised {
  const codes: (number | null)[] = []
  let isOver = false
  let current: Running
  const start = (): void => {
    current = startMpreg(['server', 'start', ...options], environment)
    void current.finished.then(({ code }) => {
      codes.push(code)
      if (code !== 0 && !isOver) start()
    })
  }
  start()
  return {
    codes,
    async end() {
      isOver = true
      current.process.kill()
      await current.finished
    },
  }
}
