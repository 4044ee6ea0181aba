/**
 * The option `--json`, which every command has. A command with a JSON form is switched to it.
 * Whatever else it prints on standard output is wrapped, so that no command can break the promise.
 */
import { stripVTControlCharacters } from 'node:util'
import type { Command } from 'commander'
import { isJson, printableJson } from '../../../core/base/index.ts'

let isOn = false

export function isJsonMode(): boolean {
  return isOn
}

/** Adds the option to each command that does something, unless it has declared the option. */
export function addJsonOption(command: Command): void {
  for (const child of command.commands) addJsonOption(child)
  if (command.commands.length === 0 && !command.options.some(({ long }) => long === '--json'))
    command.option('--json', 'print only JSON on standard output')
}

/** Call this before a command runs. */
export function applyJsonOption(command: Command): void {
  if (command.opts().json !== true) return
  if (
    command.options.some(
      ({ argChoices, long }) => long === '--format' && argChoices?.includes('json'),
    )
  )
    command.setOptionValueWithSource('format', 'json', 'cli')
  const { stdout } = process
  const { isTTY, rows, write } = stdout
  const wrapping = (chunk: string | Uint8Array, ...rest: unknown[]): boolean =>
    Reflect.apply(write, stdout, [asJson(Buffer.from(chunk).toString()), ...rest])
  // Commands then behave as in a pipe, without colours, a pager or a cleared screen.
  Object.assign(stdout, { isTTY: false, rows: undefined, write: wrapping })
  isOn = true
  process.once('beforeExit', () => {
    Object.assign(stdout, { isTTY, rows, write })
    isOn = false
  })
}

function asJson(text: string): string {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  if (isJson(text) || lines.every(isJson)) return printableJson(text)
  return `${printableJson(JSON.stringify({ text: stripVTControlCharacters(text).trimEnd() }))}\n`
}
