/**
 * Tests the explorer itself. With one bug planted in the sources, some seed must expose it. The
 * same seeds must find nothing wrong in the unmodified sources.
 */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { describe, expect, it, vi } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { declareSimCommands } from '../../../src/tools/cli/sim.ts'
import type { Mutation } from './mutations.ts'

/** The maximum number of seeds tried for one bug. */
const SEEDS_MAX = 40
const NODES = 6

export function describePlantedBugs(mutations: readonly Mutation[]): void {
  describe('the explorer finds', () => {
    const finders = new Set<number>()

    it.each([...mutations])('$component: $bug', (mutation) => {
      const { file, kinds, original } = mutation
      expect(readFileSync(join(root, file), 'utf8').split(original)).toHaveLength(2)
      const { status, stderr } = exploreWith(mutation)
      expect(stderr).toMatch(new RegExp(`^seed \\d+: (?:${kinds.join('|')}) on `))
      finders.add(Number(/\d+/.exec(stderr)?.[0]))
      expect(stderr).toMatch(/mpreg sim replay --seed \d+ --nodes 6$/m)
      expect(status).toBe(1)
    })

    it('nothing where no bug was planted', async () => {
      expect(finders.size).toBeGreaterThan(0)
      for (const seed of finders) {
        const { stderr, stdout } = await exploreHere(seed)
        expect(stderr).toBe('')
        expect(stdout).toMatch(new RegExp(`^seed ${seed}: ok, `))
      }
    })
  })
}

function commandOf(seed: number, runs: number): string[] {
  return [
    'sim',
    'explore',
    '--seed',
    `${seed}`,
    '--runs',
    `${runs}`,
    '--nodes',
    `${NODES}`,
    '--no-minimise',
  ]
}

/**
 * Runs the command in this thread, where other tests have already had the simulator compiled.
 * @throws CommandFailure If the command would exit with code 1.
 */
async function exploreHere(seed: number) {
  const program = new Command().exitOverride()
  declareSimCommands(program.command('sim'))
  using stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await program.parseAsync(commandOf(seed, 1), { from: 'user' })
  return {
    stdout: stdout.mock.calls.map(([text]) => text).join(''),
    stderr: stderr.mock.calls.map(([text]) => text).join(''),
  }
}

function exploreWith(mutation: Mutation) {
  const preload = new URL('./plant-mutation.ts', import.meta.url).href
  const command = commandOf(mutation.seed, SEEDS_MAX)
  return spawnSync(
    process.execPath,
    ['--import', preload, join(root, 'src/cli/main.ts'), ...command],
    {
      encoding: 'utf8',
      env: { ...process.env, PLANTED_MUTATION: JSON.stringify(mutation) },
    },
  )
}
