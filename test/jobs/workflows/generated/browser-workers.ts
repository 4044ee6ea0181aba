/** Gives a world workers that run the bundle for browsers, and that have no async context. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import type { OpenWorld } from './worlds.ts'

/** Requests reach a simulated node as values, so both sides need the same classes. */
const SHARED = /\/src\/core\/(?:wire\/|client\/errors\.ts)|\/worlds\.ts$/
/** The simulator advances its clock during a browser's turn, so `nextTick` has to stay. */
const GLOBALS = `const globalThis = Object.create(global, { process: { value: { nextTick: process.nextTick } } })`

export async function withBrowserWorkers(base: OpenWorld): Promise<OpenWorld> {
  await using bundle = await rolldown({
    input: path.join(import.meta.dirname, 'workers.ts'),
    platform: 'browser',
    plugins: [
      {
        name: 'shared',
        resolveId(id, importer = '') {
          const { href } = pathToFileURL(path.resolve(importer, '..', id))
          return SHARED.test(href) ? { id: href, external: true } : null
        },
      },
    ],
  })
  const [{ code }] = (await bundle.generate({ format: 'esm', minify: true })).output
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-bundle-'))
  const file = path.join(folder, 'workers.mjs')
  writeFileSync(file, `${GLOBALS}\n${code}`)
  const browserBundle: object = await import(pathToFileURL(file).href)
  rmSync(folder, { recursive: true })
  const open: OpenWorld = async (...given) => ({ ...(await base(...given)), browserBundle })
  return Object.assign(open, { base })
}
