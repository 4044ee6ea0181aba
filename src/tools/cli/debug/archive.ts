/**
 * Writes a compressed tar archive entry by entry. The file has a temporary name until it is
 * complete, so an unfinished archive leaves nothing behind.
 */
import { once } from 'node:events'
import { createWriteStream, openSync, renameSync, rmSync, type WriteStream } from 'node:fs'
import { createGzip } from 'node:zlib'
import { CommandFailure } from '../output/outcome.ts'
import { tarEnd, tarEntry } from './tar.ts'

/** Only the owner may read the archive, because it contains settings and logs. */
const MODE = 0o600

export class Archive {
  readonly #file: string
  readonly #temporary: string
  readonly #gzip = createGzip()
  readonly #output: WriteStream
  #failure: CommandFailure | undefined
  #isDone = false
  /**
   * Resumes the write that is waiting for the stream to drain. This lets all entries share one
   * listener per event.
   */
  #wake = (): void => {}

  constructor(file: string) {
    this.#file = file
    this.#temporary = `${file}.part`
    this.#output = createWriteStream(this.#temporary, { fd: opened(this.#temporary), mode: MODE })
    for (const stream of [this.#gzip, this.#output])
      stream.on('error', (error: Error) => this.#fail(error))
    this.#gzip.on('drain', () => this.#wake())
    this.#gzip.pipe(this.#output)
    // Also delete the unfinished archive if the command is interrupted.
    process.on('exit', this.discard)
  }

  /**
   * Adds a file to the archive. Await each call before making the next.
   * @throws {CommandFailure} If the archive cannot be written.
   */
  add(name: string, content: Buffer): Promise<void> {
    return this.#write(tarEntry({ name, content, modifiedAt: Date.now() / 1000 }))
  }

  /**
   * Finishes the archive and gives it its final name.
   * @throws {CommandFailure} If the archive cannot be written.
   */
  async close(): Promise<void> {
    await this.#write(tarEnd())
    this.#gzip.end()
    // `#throwFailure` reports the error, with the name of the file.
    await once(this.#output, 'close').catch(() => {})
    this.#throwFailure()
    renameSync(this.#temporary, this.#file)
    this.#isDone = true
  }

  /** Deletes the archive unless it was closed successfully. */
  readonly discard = (): void => {
    process.off('exit', this.discard)
    if (this.#isDone) return
    this.#gzip.destroy()
    this.#output.destroy()
    rmSync(this.#temporary, { force: true })
  }

  async #write(bytes: Buffer): Promise<void> {
    this.#throwFailure()
    if (this.#gzip.write(bytes)) return
    await new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    this.#throwFailure()
  }

  #fail(cause: Error): void {
    this.#failure ??= new CommandFailure(
      `Error: ${this.#file} cannot be written: ${cause.message}`,
      { cause },
    )
    this.#output.destroy()
    this.#wake()
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure
  }
}

/**
 * Opens the file synchronously. If the stream opened it asynchronously, the file could be created
 * after an interrupted command has tried to delete it. Returns undefined on failure; the stream
 * then tries again and reports the error.
 */
function opened(file: string): number | undefined {
  try {
    return openSync(file, 'w', MODE)
  } catch {
    return undefined
  }
}
