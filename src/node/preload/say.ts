import { writeSync } from 'node:fs'

/**
 * Writes a line to standard error, and returns whether that has worked. It avoids `process.stderr`,
 * whose errors would reach the application or end its process.
 */
export function writeLine(line: string): boolean {
  try {
    writeSync(2, `${line}\n`)
    return true
  } catch {
    return false
  }
}

export function say(text: string): void {
  writeLine(`mpreg: ${text.replace(/\s+/g, ' ')}`)
}
