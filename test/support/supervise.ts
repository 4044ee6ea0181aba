/**
 * Runs a node as systemd does with `Restart=on-failure`: one that ended with a failure is started
 * again.
 */
import { type Running, startMpreg } from './run-mpreg.ts'

export interface Supervised {
  /** With which it ended so far. */
  readonly codes: readonly (number | null)[]
  end(): Promise<void>
}

/** @param options of `mpreg server start` */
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
