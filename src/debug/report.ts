/**
 * Reports as files: sorted, so that two of them can be compared line by line, and with the machine
 * they come from.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { FileError, JsonTextError, parseJsonText, readTextFile } from '../files/index.ts'
import { CannotJudgeError } from './tool.ts'

const SCHEMA_VERSION = 1

/** The text of a report: two blanks of indent, keys in order, and the machine. */
export function reportText(report: object): string {
  return `${JSON.stringify({ schema_version: SCHEMA_VERSION, environment: environment(), ...report }, inOrder, 2)}\n`
}

/**
 * Makes the folder of the file where it is missing.
 * @throws CannotJudgeError that names the file
 */
export function writeReport(file: string, report: object): void {
  writeText(file, reportText(report))
}

export function writeText(file: string, text: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
  } catch (error) {
    throw unwritable(file, error)
  }
}

/**
 * A report of an earlier run.
 * @throws CannotJudgeError that names the file
 */
export async function readReport(file: string): Promise<unknown> {
  try {
    return parseJsonText(await readTextFile(file))
  } catch (error) {
    if (error instanceof FileError) throw new CannotJudgeError(error.message, { cause: error })
    if (error instanceof JsonTextError)
      throw new CannotJudgeError(`${file}: ${error.message}`, { cause: error })
    throw error
  }
}

/**
 * A new folder for one run, named after its time in UTC.
 * @throws CannotJudgeError that names the folder
 */
export function openSession(outputDir: string, now = new Date()): string {
  const stamp = utc(now).replace(/[-:]/g, '')
  let folder = join(outputDir, stamp)
  try {
    // Undefined for a folder that is there: another run has begun in the same second.
    for (let number = 2; mkdirSync(folder, { recursive: true }) === undefined; number++)
      folder = join(outputDir, `${stamp}-${number}`)
  } catch (error) {
    throw unwritable(outputDir, error)
  }
  return folder
}

function unwritable(path: string, cause: unknown): CannotJudgeError {
  return new CannotJudgeError(`${path} can not be written: ${(cause as Error).message}`, { cause })
}

/** `2026-01-31T09:05:07Z` */
export function utc(time = new Date()): string {
  return `${time.toISOString().slice(0, 19)}Z`
}

/** `name=value` of each member, on one line. */
export function pairs(record: object): string {
  return Object.entries(record)
    .map(([name, value]) => `${name}=${value ?? 'none'}`)
    .join(' ')
}

/** Flags as reports name them: `stallSeconds` is `stall_seconds`. */
export function inSnakeCase(flags: object): object {
  return Object.fromEntries(
    Object.entries(flags).map(([name, value]) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      value,
    ]),
  )
}

/** To three decimals. */
export function rounded(value: number): number {
  return Math.round(1000 * value) / 1000
}

function inOrder(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

interface Environment {
  readonly node_version: string
  readonly platform: string
  readonly cpus: number
  readonly memory_mb: number
  /** Of the project the tool runs in; null without one. */
  readonly git_commit: string | null
}

function environment(): Environment {
  return {
    node_version: process.version,
    platform: `${process.platform} ${process.arch}`,
    cpus: availableParallelism(),
    memory_mb: Math.round(totalmem() / 2 ** 20),
    git_commit: gitCommit(),
  }
}

function gitCommit(): string | null {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim()
  } catch {
    return null
  }
}
