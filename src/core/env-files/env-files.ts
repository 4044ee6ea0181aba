/** Reads the `.env` files of a folder with the library of Next.js, and in its order. */
import { statSync } from 'node:fs'
import path from 'node:path'
import nextEnv from '@next/env'
import { FileError, readTextFileSync } from '../files/index.ts'

interface FileVariable {
  readonly value: string
  readonly file: string
}

type FileVariables = Map<string, FileVariable>

interface EnvFile {
  readonly file: string
  readonly text: string
}

interface EnvFileOptions {
  readonly environment: Readonly<NodeJS.ProcessEnv>
  readonly folder?: string
}

/**
 * Stands for a literal dollar sign, because the library expands an inserted value again. No
 * variable can contain this character.
 */
const DOLLAR = '\0'
const MODES = ['development', 'production', 'test']

/**
 * Returns the variables of the files by name, without those that the environment has, even with an
 * empty value.
 * @throws {FileError} If a file exists and cannot be read. A later file may name another database.
 */
export function readEnvFiles({
  environment,
  folder = '.',
}: EnvFileOptions): ReadonlyMap<string, FileVariable> {
  const mode = MODES.find((one) => one === environment.NODE_ENV) ?? 'development'
  const local = mode === 'test' ? [] : ['.env.local']
  const files = [`.env.${mode}.local`, ...local, `.env.${mode}`, '.env'].flatMap((file) => {
    const text = textOf(path.join(folder, file))
    return text === undefined ? [] : [{ file, text }]
  })
  if (files.length === 0) return new Map()
  if (usesNext(folder)) return readAsNext(files, environment)
  const masked = Object.entries(environment).map(([name, value]) => [
    name,
    value?.replaceAll('$', DOLLAR),
  ])
  const found = readLeniently(files, Object.fromEntries(masked))
  for (const [name, { file, value }] of found)
    found.set(name, { file, value: value.replaceAll(DOLLAR, '$') })
  return found
}

function readAsNext(files: readonly EnvFile[], environment: NodeJS.ProcessEnv): FileVariables {
  const found: FileVariables = new Map()
  const known = { ...environment }
  for (const { file, text } of files)
    for (const [name, value] of addVariables(file, text, known)) found.set(name, { value, file })
  return found
}

/** A reference also finds the variables of later files, and stays as it is if it finds none. */
function readLeniently(
  [first, ...rest]: readonly EnvFile[],
  known: NodeJS.ProcessEnv,
): FileVariables {
  if (first === undefined) return new Map()
  const { file, text } = first
  const adding = (found: FileVariables): NodeJS.ProcessEnv => ({
    ...known,
    ...Object.fromEntries(Array.from(found, ([name, { value }]) => [name, value])),
  })
  const readFirst = (visible: NodeJS.ProcessEnv): FileVariables =>
    readAsNext([{ file, text: withLiteralDollars(file, text, visible) }], visible)
  const later = readLeniently(rest, adding(readFirst(known)))
  const own = readFirst(adding(later))
  return new Map([...own, ...readLeniently(rest, adding(own))])
}

/** Adds a file's variables to `known`, and returns those that are new. */
function addVariables(
  file: string,
  contents: string,
  known: NodeJS.ProcessEnv,
): Map<string, string> {
  const { env } = process
  const before = { ...known }
  const log = {
    info() {},
    error(_message: string, cause: unknown) {
      const reason =
        'has a reference that cannot be expanded, such as a variable that refers to itself: correct it, or write \\$ for a dollar sign'
      throw new FileError(file, 'file_unreadable', reason, { cause })
    },
  }
  // The library works only on process.env. It is synchronous, so no other code sees the exchange.
  process.env = known
  try {
    nextEnv.processEnv([{ path: file, contents, env: {} }], '', log, true)
  } finally {
    process.env = env
  }
  // The library also adds a mark of its own, which would keep Next.js from reading the files.
  const added = Object.keys(known).filter(
    (name) => before[name] === undefined && contents.includes(name),
  )
  return new Map(added.map((name) => [name, known[name] ?? '']))
}

/**
 * Masks each reference that has no value. Next.js would drop it, but Node.js and dotenv keep it,
 * so in other projects it may be a part of a password.
 */
function withLiteralDollars(file: string, text: string, known: NodeJS.ProcessEnv): string {
  const unexpanded = addVariables(file, text.replaceAll('$', '\\$'), { ...known })
  const hasValue = (name: string): boolean =>
    Object.hasOwn(known, name) || unexpanded.get(name)?.match(`\\$\\{?${name}\\b(?!:-)`) === null
  return text
    .replaceAll('\\$', DOLLAR)
    .replace(/\$\{?(\w*)(:-)?/g, (reference, name: string, withDefault?: string) =>
      withDefault || hasValue(name) ? reference : DOLLAR + reference.slice(1),
    )
}

function usesNext(folder: string): boolean {
  const manifest = textOf(path.join(folder, 'package.json'))
  // In a workspace, a package may name Next.js only in its scripts.
  return manifest !== undefined && /"next"\s*:|\bnext (?:dev|build|start)\b/.test(manifest)
}

function textOf(file: string): string | undefined {
  // Python projects often have a folder named .env. A password manager may put a pipe there.
  const isFile = statSync(file, { throwIfNoEntry: false })?.isDirectory() === false
  return isFile ? readTextFileSync(file) : undefined
}
