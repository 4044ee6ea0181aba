/** Reads the `.env` files of a folder with the library of Next.js, and in its order. */
import { statSync } from 'node:fs'
import path from 'node:path'
import nextEnv from '@next/env'
import { FileError, readTextFileSync, usesNext } from '../files/index.ts'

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
  /** The variables that the caller needs. By default, it needs all of them. */
  readonly names?: readonly string[]
}

/**
 * Stands for a literal dollar sign, because the library expands an inserted value again. No
 * variable can contain this character.
 */
const DOLLAR = '\0'
/** Stands for the value of a circular variable, and so marks each value that depends on one. */
const CIRCULAR = '\0circular'
const REFERENCE = /(?<!\\)\$\{?(\w*)(:-)?/g
const MODES = ['development', 'production', 'test']

/**
 * Returns the variables of the files by name, without those that the environment has, even with an
 * empty value.
 * @throws {FileError} If a file exists and cannot be read, or if a needed variable cannot be
 *   expanded. Next.js would skip that file, but a later file may name another database.
 */
export function readEnvFiles({
  environment,
  folder = '.',
  names,
}: EnvFileOptions): ReadonlyMap<string, FileVariable> {
  const mode = MODES.find((one) => one === environment.NODE_ENV) ?? 'development'
  const local = mode === 'test' ? [] : ['.env.local']
  const files = [`.env.${mode}.local`, ...local, `.env.${mode}`, '.env'].flatMap((file) => {
    const text = textOf(path.join(folder, file))
    return text === undefined ? [] : [{ file, text }]
  })
  if (files.length === 0) return new Map()
  // The library remembers the environment of its first call, and restores it if the application
  // calls `loadEnvConfig`. That must be the real one.
  nextEnv.processEnv([])
  const found = (usesNext(folder) ? readAsNext : readLeniently)(files, environment)
  const needed = [...found].filter(([name]) => names?.includes(name) ?? true)
  for (const [name, { file, value }] of needed)
    if (value.includes(CIRCULAR)) throw unexpandable(file, name)
  return new Map(needed)
}

function readAsNext(files: readonly EnvFile[], environment: NodeJS.ProcessEnv): FileVariables {
  const found: FileVariables = new Map()
  let known = environment
  for (const { file, text } of files) {
    const added = new Map(unexpanded(text).filter(([name]) => known[name] === undefined))
    const after = load(text, known) ?? load(text, { ...known, ...circularIn(added) })
    if (after === undefined) throw unexpandable(file, 'a variable')
    for (const name of added.keys()) found.set(name, { file, value: after[name] ?? '' })
    known = after
  }
  return found
}

/** Returns the value `CIRCULAR` for each variable whose references lead back to it. */
function circularIn(variables: ReadonlyMap<string, string>): NodeJS.ProcessEnv {
  // The library prefers a default to a variable of the same file.
  const referencesOf = (name: string): string[] =>
    [...(variables.get(name) ?? '').matchAll(REFERENCE)].flatMap(([, other = '', withDefault]) =>
      withDefault ? [] : other,
    )
  const circular = [...variables.keys()].filter((name) => {
    const reached = new Set(referencesOf(name))
    for (const one of reached) for (const other of referencesOf(one)) reached.add(other)
    return reached.has(name)
  })
  return Object.fromEntries(circular.map((name) => [name, CIRCULAR]))
}

/**
 * A reference also finds the variables of later files. If it has no value, it stays as it is,
 * as in Node.js and dotenv, because it may be a part of a password.
 */
function readLeniently(files: readonly EnvFile[], environment: NodeJS.ProcessEnv): FileVariables {
  const values = new Map(Object.entries(environment).filter(([, value]) => value !== undefined))
  const written: FileVariables = new Map()
  for (const { file, text } of files)
    for (const [name, value] of unexpanded(text))
      if (!values.has(name) && !written.has(name)) written.set(name, { file, value })
  function lookUp(name: string): string | undefined {
    const variable = written.get(name)
    if (variable !== undefined && !values.has(name)) {
      // A reference that leads back here finds no value.
      values.set(name, undefined)
      values.set(name, expanded(variable.value, lookUp))
    }
    return values.get(name)
  }
  return new Map(
    [...written].map(([name, { file }]) => [name, { file, value: lookUp(name) ?? '' }]),
  )
}

function expanded(value: string, lookUp: (name: string) => string | undefined): string {
  const known: NodeJS.ProcessEnv = {}
  const masked = value.replace(REFERENCE, (reference, name: string, withDefault?: string) => {
    known[name] = lookUp(name)?.replaceAll('$', DOLLAR)
    return withDefault || known[name] !== undefined ? reference : DOLLAR + reference.slice(1)
  })
  // The library expands a known variable that a file names. No reference can spell this name.
  const result = load('the.value=', { ...known, 'the.value': masked })?.['the.value']
  return (result ?? value).replaceAll(DOLLAR, '$')
}

/** Returns the variables of a file with their references as they are written. */
function unexpanded(text: string): [name: string, value: string][] {
  const variables = Object.entries(load(text.replaceAll('$', DOLLAR), {}) ?? {})
  // The library also adds a mark of its own, which would keep Next.js from reading the files.
  const own = variables.filter(([name]) => text.includes(name))
  return own.map(([name, value = '']) => [name, value.replaceAll(DOLLAR, '$')])
}

/** Returns `known` with a file's variables added, or undefined if the library fails on the file. */
function load(contents: string, known: NodeJS.ProcessEnv): NodeJS.ProcessEnv | undefined {
  const { env } = process
  const errors: unknown[] = []
  const log = { info() {}, error: (error: unknown) => errors.push(error) }
  // The library works only on process.env. It is synchronous, so no other code sees the exchange.
  process.env = { ...known }
  try {
    nextEnv.processEnv([{ path: '', contents, env: {} }], '', log, true)
    return errors.length === 0 ? process.env : undefined
  } finally {
    process.env = env
  }
}

function unexpandable(file: string, name: string): FileError {
  const reason = `has a reference that cannot be expanded, because ${name} refers to itself or to a variable that does: correct it, or write \\$ for a dollar sign`
  return new FileError(file, 'file_unreadable', reason)
}

function textOf(file: string): string | undefined {
  // Python projects often have a folder named .env. A password manager may put a pipe there.
  const isFile = statSync(file, { throwIfNoEntry: false })?.isDirectory() === false
  return isFile ? readTextFileSync(file) : undefined
}
