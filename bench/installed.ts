/** Installs the package of a checkout in the way that a user would. */
import { execFile } from 'node:child_process'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/**
 * Packs a checkout and installs the result into an empty folder.
 * @returns The folder of the installed package.
 */
export async function installPackage(checkout: string, folder: string): Promise<string> {
  await mkdir(folder, { recursive: true })
  const { stdout } = await run('npm', ['pack', '--json', '--pack-destination', folder], {
    cwd: checkout,
  })
  const [packed] = JSON.parse(stdout.slice(stdout.indexOf('['))) as [{ readonly filename: string }]
  await writeFile(path.join(folder, 'package.json'), '{"private":true}')
  await run('npm', ['install', '--no-audit', '--no-fund', path.join(folder, packed.filename)], {
    cwd: folder,
  })
  return path.join(folder, 'node_modules', 'mpreg')
}

/**
 * Returns the resident set size in MB. It is read from /proc, or from `ps` on systems without
 * /proc.
 */
export async function residentMb(pid: number): Promise<number> {
  try {
    const status = await readFile(`/proc/${pid}/status`, 'utf8')
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024
  } catch {
    const { stdout } = await run('ps', ['-o', 'rss=', '-p', String(pid)])
    return Number(stdout) / 1024
  }
}
