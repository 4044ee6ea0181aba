/**
 * Checks that nothing that an earlier release offered has been removed, so its applications,
 * scripts and dashboards still find what they use.
 */
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { type Actor, startActor, startActorHere } from '../support/actor.ts'
import type { Finished } from '../support/command-thread.ts'
import { tested } from '../support/matrix.ts'
import { mpreg, startProgram } from '../support/run-mpreg.ts'
import { buildAllReleases, buildRelease, RELEASES, type Release } from './releases.ts'

const COMPLETION = ['completion', 'bash']
const ENTRIES = ['index', 'client/index', 'client-node', 'testing', 'transport', 'ledger']

await buildAllReleases()

describe.for(tested(...RELEASES))('what %s offered still exists', (version) => {
  const release = buildRelease(version)

  const declarations = (entry: string) => path.join(release.folder, 'dist', `${entry}.d.ts`)

  it.for(ENTRIES.filter((entry) => existsSync(declarations(entry))))(
    'exports of %s, including types',
    (entry) => {
      const now = exportedNames(path.join(root, 'src', `${entry.replace('/index', '')}.ts`))
      expect(missing(exportedNames(declarations(entry)), now)).toEqual([])
    },
  )

  it.for(['settings.md', 'metrics.md'])('names in %s', (page) => {
    const names = (folder: string) =>
      tableKeys(
        readFileSync(
          path.join(folder, globSync(`docs/**/${page}`, { cwd: folder })[0] ?? page),
          'utf8',
        ),
      )
    expect(missing(names(release.folder), names(root))).toEqual([])
  })

  it('commands and their options', async () => {
    const [old, now] = await Promise.all([
      kept(release, 'commands', () =>
        commandsOf(startProgram(`${release.folder}/bin/mpreg`, COMPLETION).finished),
      ),
      present.commands(),
    ])
    expect(missing(old, now)).toEqual([])
  })

  it('HTTP paths, with their parameters and response fields', async () => {
    const [old, now] = await Promise.all([
      kept(release, 'http', () => httpSurface(startActor(release.module('index.js')))),
      present.http(),
    ])
    expect(missing(old, now)).toEqual([])
  })
})

/** What this release offers. It is collected once and reused for all comparisons. */
const present = {
  commands: once(() => commandsOf(mpreg(COMPLETION))),
  http: once(() => httpSurface(startActorHere())),
}

/**
 * What a release offers never changes, so its processes are queried once and the result is cached
 * next to the unpacked package.
 */
async function kept(
  release: Release,
  name: string,
  ask: () => Promise<string[]>,
): Promise<readonly string[]> {
  // The cache key includes a hash of this file, because a changed test may read more from a
  // release.
  const reader = createHash('sha256')
    .update(readFileSync(import.meta.filename))
    .digest('hex')
  const file = path.join(release.folder, `${name}-offered-${reader.slice(0, 16)}.json`)
  if (!existsSync(file)) {
    const unfinished = `${file}-${process.pid}`
    writeFileSync(unfinished, JSON.stringify(await ask()))
    renameSync(unfinished, file)
  }
  return JSON.parse(readFileSync(file, 'utf8')) as string[]
}

function once<T>(ask: () => Promise<T>): () => Promise<T> {
  let answer: Promise<T> | undefined
  return () => {
    answer ??= ask()
    return answer
  }
}

/**
 * Returns the entries of the old list that are missing from the new one. The old list must not be
 * empty, because that would prove nothing.
 */
function missing(old: Iterable<string>, now: Iterable<string>): string[] {
  const gone = new Set(old)
  expect(gone.size).toBeGreaterThan(3)
  for (const name of now) gone.delete(name)
  return [...gone]
}

async function commandsOf(completion: Promise<Finished>): Promise<string[]> {
  const { code, stderr, stdout } = await completion
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return completed(stdout)
}

/**
 * Finds the exported names of a module by reading its text. They include the names of sibling
 * modules that it re-exports as a whole.
 */
function exportedNames(file: string): Set<string> {
  const text = readFileSync(file, 'utf8').replace(/\/\*[\s\S]*?\*\//g, '')
  const names = new Set<string>()
  for (const [, list = ''] of text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)) {
    for (const item of list.split(',')) {
      const name = item
        .trim()
        .replace(/^type /, '')
        .split(' as ')
        .at(-1)
      if (name) names.add(name)
    }
  }
  const declared =
    /^export (?:declare )?(?:abstract )?(?:async )?(?:class|const|function|interface|type) (\w+)/gm
  for (const [, name = ''] of text.matchAll(declared)) names.add(name)
  for (const [, target = ''] of text.matchAll(/^export \* from '(.+)\.ts'/gm)) {
    const next = path.resolve(
      path.dirname(file),
      target + (file.endsWith('.d.ts') ? '.d.ts' : '.ts'),
    )
    for (const name of exportedNames(next)) names.add(name)
  }
  return names
}

/**
 * Returns the first cells of the tables in a page. If the heading above a table names a group, the
 * result is `[group] name`.
 */
function tableKeys(text: string): string[] {
  let group = ''
  return text.split('\n').flatMap((line) => {
    group = /^#+ `(.+)`$/.exec(line)?.[1] ?? (line.startsWith('#') ? '' : group)
    const key = /^\| `([^`]+)`/.exec(line)?.[1]
    return key === undefined ? [] : [`${group} ${key}`]
  })
}

/**
 * Returns the commands, and the options with their command, from a completion script with lines
 * such as `' client call') commands=''; options='--url --help' ;;`.
 */
function completed(script: string): string[] {
  return [...script.matchAll(/^ *'([^':]*)'\) commands='([^']*)'; options='([^']*)'/gm)].flatMap(
    ([, at = '', commands = '', options = '']) =>
      [...commands.split(' '), ...options.split(' ')].map((word) => `${at} ${word}`),
  )
}

/** Returns the HTTP interface of a release, as its own node describes it. */
async function httpSurface(starting: Promise<Actor>): Promise<string[]> {
  const actor = await starting
  try {
    await actor.start({ host: '127.0.0.1', port: 0, monitoringPort: 0, logLevel: 'ERROR' })
    const { paths } = (await (await fetch(`${actor.monitoringUrl}/openapi.json`)).json()) as {
      paths: Record<string, Record<string, Operation>>
    }
    return Object.entries(paths).flatMap(([where, methods]) =>
      Object.entries(methods).flatMap(([method, { parameters = [], responses }]) => {
        const fields = Object.keys(
          responses?.['200']?.content?.['application/json']?.schema?.properties ?? {},
        )
        return [
          '',
          ...parameters.map(({ name }) => `?${name}`),
          ...fields.map((name) => `answer ${name}`),
        ].map((part) => `${method} ${where} ${part}`)
      }),
    )
  } finally {
    await actor.end()
  }
}

interface Operation {
  readonly parameters?: readonly { readonly name: string }[]
  readonly responses?: Record<
    string,
    { content?: Record<string, { schema?: { properties?: object } }> }
  >
}
