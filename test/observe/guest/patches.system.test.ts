/** Compares the registry of patches with what nodes change in a real process, on each runtime. */
import { execFile } from 'node:child_process'
import path from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { PATCHES } from '../../../src/core/base/patches/patch-table.ts'
import { isWholeRun, sampleOf } from '../../support/sampled.ts'
import { installRuntime, QUIET } from '../../tooling/runtimes/installed-runtimes.ts'

const PROGRAM = path.join(import.meta.dirname, 'patched-program.mjs')
const ANSWERS = ['express', 'hono', 'nest']
/**
 * On Bun, `bun-rejections` moves the application's listeners, and leaves a mark for other copies.
 */
const OF_BUN = ['listeners of mpreg:unhandledRejection', 'process.Symbol(mpreg.routesRejections)']

async function changesOn(runtime: 'node' | 'bun' | 'deno', variables = {}) {
  const { args, program } =
    runtime === 'node' ? { program: process.execPath, args: [] } : installRuntime(runtime)
  const env = { ...process.env, ...QUIET, ...variables }
  const { stdout } = await promisify(execFile)(program, [...args, PROGRAM], { env })
  return JSON.parse(stdout) as Record<string, string[]>
}

/** Returns the patch that declares a change. Channels change nothing, and need only be left. */
function patchOf(change: string): string | undefined {
  if (OF_BUN.includes(change)) return 'bun-rejections'
  const entry = Object.entries(PATCHES).find(([, patch]) => {
    const events = 'listens' in patch ? patch.listens.map((one) => `listeners of ${one}`) : []
    return [...patch.replaces, ...events].some((pattern) => path.matchesGlob(change, pattern))
  })
  return entry?.[0]
}

const replaced = (changes: readonly string[] = []) =>
  changes.filter((change) => !change.startsWith('channel '))

describe('the patches of nodes', { timeout: 180_000 }, () => {
  it.for(isWholeRun ? (['node', 'bun', 'deno'] as const) : (['node'] as const))(
    'are all in the registry, and leave with the last node on %s',
    async (runtime) => {
      const seen = await changesOn(runtime)
      const running = replaced(seen.running)
      expect(running.filter((change) => patchOf(change) === undefined)).toEqual([])
      const shared = 'pg mysql2 ioredis sockets dns http-server express hono nestjs'.split(' ')
      for (const changes of [running, replaced(seen.shared)])
        expect(changes.map(patchOf)).toEqual(expect.arrayContaining(shared))
      expect(seen.shared?.includes('process.emit')).toBe(runtime !== 'deno')
      expect(seen).toMatchObject({ answers: ANSWERS, imported: [], stopped: [], stoppedAgain: [] })
    },
  )

  it('can all be switched off', async () => {
    const seen = await changesOn('node', { MPREG_DISABLED_PATCHES: 'all' })
    expect(seen).toMatchObject({ answers: ANSWERS, running: [] })
  })

  it.for(sampleOf([0, 1]))('can be switched off one by one (half %i)', async (half) => {
    const names = 'pg mysql2 ioredis sockets dns express hono nestjs rejections child-processes'
    const { off = [], on = [] } = Object.groupBy(names.split(' '), (_, index) =>
      index % 2 === half ? 'off' : 'on',
    )
    const seen = await changesOn('node', { MPREG_DISABLED_PATCHES: off.join(', ') })
    const applied = new Set(replaced(seen.running).map(patchOf))
    expect([...off, ...on].filter((name) => applied.has(name))).toEqual(on)
  })
})
