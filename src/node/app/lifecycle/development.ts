/** What the setting `development` does outside the settings. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Cancel, LogScope } from '../../../core/base/index.ts'
import { DEVELOPMENT_URL_FILE, developmentUrl } from '../../../core/files/index.ts'

/**
 * Tells the developer and the command line where the node is.
 * @returns A function that takes the note back.
 */
export function announceDevelopment(url: string, dashboard: string | null, log: LogScope): Cancel {
  const where = dashboard === null ? '' : `. The dashboard is at ${dashboard}/ui/`
  log.info(`development is on, so local processes may read payloads and change this node${where}`)
  const file = resolve(DEVELOPMENT_URL_FILE)
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    writeFileSync(resolve(dirname(file), '.gitignore'), '*\n')
    writeFileSync(file, `${process.pid} ${url}`)
  } catch (error) {
    log.warn(`the command line needs --url ${url}, because ${file} was not written: ${error}`)
  }
  return () => {
    // Another node of the same project may have started since.
    if (developmentUrl(file) === url) rmSync(file, { force: true })
  }
}
