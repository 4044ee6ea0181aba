/**
 * Reads and writes report files. Keys are sorted so that two reports can be compared line by line,
 * and each report describes the host that produced it.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { FileError, JsonTextError, parseJsonText, readTextFile } from '../../core/files/index.ts'
import { CannotJudgeError } from './tool.ts'

const SCHEMA_VERSION = 1

/**
 * Serialises a report as JSON with two-space indentation and sorted keys, and adds a description of
 * the host.
 */
export function reportText(report: object): string {
  return `${JSON.stringify({ schema_version: SCHEMA_VERSION, environment: environment(), ...report }, inOrder, 2)}\n`
}

/**
 * Writes a report, creating the file's folder if necessary.
 *
 * @throws {CannotJudgeError} If the file cannot be written. The message names the file.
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
 * Reads the report of an earlier run.
 *
 * @throws {CannotJudgeError} If the file cannot be read or parsed. The message names the file.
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
 * Creates a new folder for one run, named after the current time in UTC.
 *
 * @throws {CannotJudgeError} If the folder cannot be created. The message names the folder.
 */
export function openSession(outputDir: string, now = new Date()): string {
  const stamp = utc(now).replace(/[-:]/g, '')
  let folder = join(outputDir, stamp)
  try {
    // `mkdirSync` returns undefined if the folder already exists, which means that another run
    // started in the same second.
    for (let number = 2; mkdirSync(folder, { recursive: true }) === undefined; number++)
      folder = join(outputDir, `${stamp}-${number}`)
  } catch (error) {
    throw unwritable(outputDir, error)
  }
  return folder
}

function unwritable(path: string, cause: unknown): CannotJudgeError {
  return new CannotJudgeError(`${path} cannot be written: ${(cause as Error).message}`, { cause })
}

/** Formats a time in UTC, such as `2026-01-31T09:05:07Z`. */
export function utc(time = new Date()): string {
  return `${time.toISOString().slice(0, 19)}Z`
}

/** Formats an object as `name=value` pairs on one line. */
export function pairs(record: object): string {
  return Object.entries(record)
    .map(([name, value]) => `${name}=${value ?? 'none'}`)
    .join(' ')
}

/**
 * Converts flag names to the snake case used in reports, so `stallSeconds` becomes `stall_seconds`.
 */
export function inSnakeCase(flags: object): object {
  return Object.fromEntries(
    Object.entries(flags).map(([name, value]) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      value,
    ]),
  )
}

/** Rounds to three decimals. */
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
  /** The current commit of the project in which the tool runs, or null outside a git repository. */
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
