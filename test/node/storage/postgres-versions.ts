/** Installs other major versions of PostgreSQL from conda-forge, and keeps them for later runs. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Under root, the server runs as another user, who cannot read root's home folder. */
const CACHE = join(
  process.geteuid?.() === 0 ? '/var/cache' : join(homedir(), '.cache'),
  'mpreg-test-postgres',
)
const INSTALL_MS = 300_000

/** Returns the folder of the programs, or the reason why that version cannot be had. */
export function installPostgres(major: number): { programs: string } | { problem: string } {
  const prefix = join(CACHE, String(major))
  const mark = join(prefix, 'complete')
  if (!existsSync(mark)) {
    rmSync(prefix, { recursive: true, force: true })
    mkdirSync(CACHE, { recursive: true })
    const source = ['--override-channels', '--channel', 'conda-forge', `postgresql=${major}`]
    const { error, status, stderr } = spawnSync(
      'micromamba',
      ['create', '--yes', '--quiet', '--prefix', prefix, ...source],
      { encoding: 'utf8', timeout: INSTALL_MS },
    )
    if (status !== 0)
      return {
        problem: `micromamba could not install PostgreSQL ${major}: ${error?.message ?? stderr.trim()}`,
      }
    writeFileSync(mark, '')
  }
  return { programs: join(prefix, 'bin') }
}
