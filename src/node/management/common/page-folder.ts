/**
 * Locates the built dashboard in a checkout. It is built when it is first requested, and again when
 * its sources have changed. In the package, scripts/embedded-files.ts replaces this module.
 */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, statSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const root = fileURLToPath(new URL('../../../..', import.meta.url))
const built = path.join(root, 'dist', 'ui')
const builder = path.join(root, 'scripts', 'build-page.mjs')
const run = promisify(execFile)
/** Number of output lines shown for a failed build. */
const LINES_SHOWN = 5

let building: Promise<unknown> | undefined

/**
 * Resolves with the dashboard folder, or undefined if there is none. Rejects with the build output
 * if the build fails.
 */
export async function pageFolder(): Promise<string | undefined> {
  const sources = [path.join(root, 'ui'), path.join(root, 'src', 'core', 'wire')]
  if (
    existsSync(builder) &&
    existsSync(sources[0] as string) &&
    lastChange(sources) > lastChange([path.join(built, 'index.html')])
  ) {
    building ??= run(process.execPath, [builder]).finally(() => {
      building = undefined
    })
    await building.catch((cause: { readonly stderr?: string }) => {
      const lines = (cause.stderr ?? '').trim().split('\n').slice(0, LINES_SHOWN)
      throw new Error(`the dashboard cannot be built: ${lines.join('\n')}`, { cause })
    })
  }
  return existsSync(built) ? built : undefined
}

/** Returns the latest modification time under these paths in milliseconds, or 0 if none exists. */
function lastChange(places: readonly string[]): number {
  const files = places.flatMap((place) =>
    statSync(place, { throwIfNoEntry: false })?.isDirectory() === true
      ? readdirSync(place, { recursive: true, encoding: 'utf8' }).map((name) =>
          path.join(place, name),
        )
      : [place],
  )
  return files.reduce(
    (latest, file) => Math.max(latest, statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0),
    0,
  )
}
