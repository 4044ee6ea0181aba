/** The file that worker threads start with. */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { RegistrationError } from '../../rpc/index.ts'

/**
 * @throws RegistrationError in a bundle: a thread starts from a file, and a bundle has none beside
 *   it
 */
export function workerFile(): string {
  // Bundles in CommonJS have no URL at all.
  const url = import.meta.url as string | undefined
  const file =
    url && fileURLToPath(new URL(url.endsWith('.ts') ? './worker.ts' : './worker.js', url))
  if (file && existsSync(file)) return file
  throw new RegistrationError(
    "Functions of worker threads need the installed package, and this program is a bundle: leave 'mpreg' out of it (declare it external) and install it beside the bundle",
    { code: 'no_worker_threads' },
  )
}
