/**
 * Tests a node that starts on a full disk. The disk is a private in-memory file system that
 * disappears with the process that fills it.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it } from 'vitest'

const program = fileURLToPath(new URL('./full-disk-node.ts', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'mpreg-full-'))
const namespace = ['--user', '--map-root-user', '--mount']
const mount = 'mount -t tmpfs -o size=24m none "$0"'
const canMount = spawnSync('unshare', [...namespace, 'sh', '-c', mount, folder]).status === 0

describe.runIf(canMount)('on a disk that other processes have filled', () => {
  afterAll(() => rmdirSync(folder))

  const start = (end: string) =>
    execFileSync(
      'unshare',
      [
        ...namespace,
        'sh',
        '-c',
        `${mount} && exec "$@"`,
        folder,
        process.execPath,
        program,
        folder,
        end,
      ],
      { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] },
    )

  it('a node that was killed starts, and consumers free up room', () => {
    expect(start('killed')).toBe('acknowledged 300\n')
  })

  it('a node that was stopped reports the full disk', () => {
    expect(start('stopped')).toMatch(
      `there is no room left on the disk at ${folder}, where ${folder}/state/mpreg.sqlite is: free some space there`,
    )
  })
})
