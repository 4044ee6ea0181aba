/** Reads the `.env` files of the working directory, in the order of Next.js. */
import { statSync } from 'node:fs'
import { parseEnv } from 'node:util'
import { readTextFileSync } from './read-text-file.ts'

interface FileVariable {
  readonly value: string
  readonly file: string
}

type Environment = Readonly<Record<string, string | undefined>>

/** A variable may refer to itself, so references are followed only this far. */
const REFERENCE_DEPTH_MAX = 3

/**
 * Returns a function that looks a variable up in the files. It finds none that the environment
 * has, even with an empty value. A reference such as `$HOST` is replaced if that variable is set.
 * @throws {FileError} If a file exists and cannot be read. A later file may name another database.
 */
export function readEnvFiles(environment: Environment): (name: string) => FileVariable | undefined {
  const files = fileNames(environment.NODE_ENV)
    // Python projects often have a folder named .env.
    .filter((file) => statSync(file, { throwIfNoEntry: false })?.isDirectory() === false)
    .map((file) => ({ file, values: parseEnv(readTextFileSync(file, { isReadAgain: true })) }))
  function find(name: string, depth: number): FileVariable | undefined {
    const found = files.find(({ values }) => Object.hasOwn(values, name))
    if (found === undefined || environment[name] !== undefined || depth > REFERENCE_DEPTH_MAX)
      return undefined
    const value = (found.values[name] ?? '').replace(
      /\\\$|\$\{(\w+)\}|\$(\w+)/g,
      (text, braced?: string, bare?: string) => {
        const other = braced ?? bare
        if (other === undefined) return '$'
        return environment[other] ?? find(other, depth + 1)?.value ?? text
      },
    )
    return { value, file: found.file }
  }
  return (name) => find(name, 0)
}

function fileNames(nodeEnv: string | undefined): string[] {
  if (nodeEnv === 'test') return ['.env.test.local', '.env.test', '.env']
  const mode = nodeEnv === 'production' ? nodeEnv : 'development'
  return [`.env.${mode}.local`, '.env.local', `.env.${mode}`, '.env']
}
