/** The reader of `.env` files, held against the loader of Next.js. */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import path from 'node:path'
import * as fc from 'fast-check'
import { afterAll, expect, it } from 'vitest'
import { readEnvFiles } from '../../src/core/env-files/index.ts'

const WITH_NEXT = { 'package.json': '{"dependencies":{"next":"16"}}' }
const base = mkdtempSync(path.join(tmpdir(), 'mpreg-env-'))
afterAll(() => rmSync(base, { recursive: true, force: true }))

function folderWith(files: Record<string, string | Buffer>): string {
  const folder = mkdtempSync(path.join(base, 'project-'))
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(folder, name), text)
  return folder
}

function read(folder: string, environment: NodeJS.ProcessEnv = {}): object {
  const found = readEnvFiles({ environment, folder })
  return Object.fromEntries(Array.from(found, ([name, { value }]) => [name, value]))
}

/** Uses a fresh copy of the loader, as a new server does. Returns undefined if it logs an error. */
function readByNext(folder: string, environment: NodeJS.ProcessEnv): object | undefined {
  const require = createRequire(import.meta.url)
  delete require.cache[require.resolve('@next/env')]
  const { loadEnvConfig } = require('@next/env') as typeof import('@next/env')
  const { env } = process
  const errors: unknown[] = []
  const log = { info() {}, error: (error: unknown) => errors.push(error) }
  process.env = { ...environment }
  try {
    const { parsedEnv } = loadEnvConfig(folder, environment.NODE_ENV !== 'production', log)
    return errors.length > 0 ? undefined : { ...parsedEnv }
  } finally {
    process.env = env
  }
}

const oneOf = (choices: string) => fc.constantFrom(...choices.split('|'))
const line = fc
  .tuple(
    oneOf('||export |  |# '),
    oneOf('A|B|C|URL|URL'),
    oneOf('=|=| = |: '),
    oneOf('||"|\'|`'),
    fc.array(oneOf(`x|é| |#|=|\\n|\n|$A|\${B}|\${C:-5432}|\\$A|$UNSET|pg://u:p@h/d`), {
      maxLength: 3,
    }),
    oneOf('\n| \n|\r\n| # note\n'),
  )
  .map(([start, name, sign, quote, parts, end]) => {
    // The library takes about a second to fail on a circle, so references go to earlier names.
    const acyclic = parts.filter((part) => (/[A-Z]+/.exec(part)?.[0] ?? '') < name)
    return [start, name, sign, quote, ...acyclic, quote, end].join('')
  })

it('agrees with Next.js on generated files, and leaves the environment alone', async () => {
  const names = oneOf('|.local|.development|.development.local|.production|.test|.test.local')
  const texts = fc.array(line, { maxLength: 4 }).map((lines) => lines.join(''))
  const folders = fc.dictionary(
    names.map((name) => `.env${name}`),
    texts,
  )
  const environments = fc.record(
    { NODE_ENV: oneOf('development|production|test'), A: oneOf('|shell') },
    { requiredKeys: [] },
  )
  const before = { ...process.env }
  await fc.assert(
    fc.property(folders, environments, (files, environment) => {
      const folder = folderWith({ ...files, ...WITH_NEXT })
      const expected = readByNext(folder, environment)
      if (expected) expect(read(folder, environment)).toEqual(expected)
      else expect(() => read(folder, environment)).toThrow('refers to itself')
    }),
    { numRuns: 200 },
  )
  expect({ ...process.env }).toEqual(before)
})

it('names a file with a circular reference, and does not go on to the next', () => {
  const folder = folderWith({ '.env.local': 'URL=$URL', '.env': 'URL=production', ...WITH_NEXT })
  expect(() => read(folder)).toThrow('.env.local has a reference that cannot be expanded')
})

it.for([WITH_NEXT, {}])('reads a needed variable beside a circular one, with %j', (files) => {
  const local = `A=$B\nB=$A\nPORT=\${PORT:-1}\nURL=db:$PORT`
  const folder = folderWith({ '.env.local': local, '.env': 'URL=production', ...files })
  const found = readEnvFiles({ environment: {}, folder, names: ['URL'] })
  expect([...found]).toEqual([['URL', { file: '.env.local', value: 'db:1' }]])
})

it('names a needed variable that depends on a circular one in another file', () => {
  const folder = folderWith({ '.env.local': 'A=$A', '.env': 'URL=db/$A', 'next.config.ts': '' })
  expect(() => readEnvFiles({ environment: {}, folder, names: ['URL'] })).toThrow('because URL')
})

it.for(['utf8', 'utf16le'] as const)('reads %s with a byte order mark', (encoding) => {
  const local = Buffer.from(`\ufeffEMPTY= \r\nURL=db:\${PORT:-5432}\r\n`, encoding)
  const folder = folderWith({ '.env.local': local, '.env': 'URL=production' })
  expect(read(folder)).toEqual({ EMPTY: '', URL: 'db:5432' })
})

it('keeps the dollar signs of a password in a package without Next.js', () => {
  const text = `HOST=db\nSELF=\${SELF}\nURL=pa$word$@$HOST:\${PORT:-5432}`
  const folder = folderWith({ 'package.json': '{}', '.env': text })
  expect(read(folder)).toEqual({ HOST: 'db', SELF: `\${SELF}`, URL: 'pa$word$@db:5432' })
})

it('follows references between all files in a folder without Next.js', () => {
  const folder = folderWith({
    '.env.local': 'DB=$HOST/dev',
    '.env': 'HOST=h$x\nDB=x\nURL=pa$word@$DB',
  })
  expect(read(folder)).toEqual({ DB: 'h$x/dev', HOST: 'h$x', URL: 'pa$word@h$x/dev' })
})

it('keeps the dollar sign of a password that a reference inserts', () => {
  const folder = folderWith({ '.env': 'OWN=pa$word\nURL=$OWN:$SHELL_PW:\\$OWN' })
  expect(read(folder, { SHELL_PW: 'a$b' })).toEqual({ OWN: 'pa$word', URL: 'pa$word:a$b:$OWN' })
})

it.for([
  ['worker.mjs', 'production'],
  ['worker.mjs --dev', 'development'],
  ['report.test.mjs', 'test'],
] as const)('gives %s the files and the NODE_ENV of %s', ([command, mode]) => {
  const args = command.split(' ')
  const program = `import '${new URL('../../src/env.ts', import.meta.url)}'
    console.log(process.env.NODE_ENV, process.env.FROM)`
  const cwd = folderWith({ [`${args[0]}`]: program, [`.env.${mode}`]: `FROM=${mode}` })
  const printed = execFileSync(process.execPath, args, { cwd, env: {}, encoding: 'utf8' })
  expect(printed).toBe(`${mode} ${mode}\n`)
})

it("leaves the shell's variables to an application that uses the same library later", () => {
  const program = `import '${new URL('../../src/env.ts', import.meta.url)}'
    import library from '${import.meta.resolve('@next/env')}'
    library.loadEnvConfig('.')
    console.log(process.env.URL, process.env.OTHER)`
  const cwd = folderWith({ 'worker.mjs': program, '.env': 'URL=file\nOTHER=file' })
  const options = { cwd, env: { URL: 'shell' }, encoding: 'utf8' } as const
  expect(execFileSync(process.execPath, ['worker.mjs'], options)).toBe('shell file\n')
})
