/** Locates the entry file of worker threads. */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { RegistrationError } from '../../../core/rpc/index.ts'

/**
 * @throws {RegistrationError} If the package was bundled. A thread must start from a file, and a
 *   bundle does not have that file next to it.
 */
export function workerFile(): string {
  // `import.meta.url` is undefined in CommonJS bundles.
  const url = import.meta.url as string | undefined
  const file =
    url && fileURLToPath(new URL(url.endsWith('.ts') ? './worker.ts' : './worker.js', url))
  if (file && existsSync(file)) return file
  throw new RegistrationError(
    "Functions of worker threads need the installed package, and this program is a bundle: leave 'mpreg' out of it (declare it external) and install it beside the bundle",
    { code: 'no_worker_threads' },
  )
}
