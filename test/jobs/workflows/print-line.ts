import { writeSync } from 'node:fs'

/** Writes a line before the program goes on, so that a kill loses none. */
export function print(line: string): void {
  for (;;) {
    try {
      writeSync(1, `${line}\n`)
      return
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
    }
  }
}
