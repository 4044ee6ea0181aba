/**
 * Records which calls a process has started. The process writes a line before each call, so that
 * after its death the other processes can tell which calls were only waiting in it. The file does
 * not need to survive a machine crash and is never synced to disk.
 *
 *     o TICKET INDEX FLOOR      opens a stream of numbered calls; none above FLOOR has started
 *     INDEX SEQ                 the call runs in this process
 *     INDEX SEQ PROCESS NUMBER  the call was handed to another process under that number
 *
 * When the journal is full, it becomes the older journal, and a new one starts with the open
 * streams. A call counts as started unless the two files prove otherwise.
 */
import { closeSync, openSync, readFileSync, renameSync, rmSync, writeSync } from 'node:fs'
import type { ProcessFiles } from '../machine-files.ts'

type JournalFiles = Pick<ProcessFiles, 'journal' | 'olderJournal'>

/** The calls of one client connection, or of one link from another process. */
export interface CallStream {
  readonly ticket: string
  readonly index: number
  /** The highest call number written to the journal. */
  floor: number
}

export interface CallHandover {
  readonly processId: number
  readonly number: number
}

export type CallFate = 'not_begun' | 'maybe_begun' | CallHandover

/** The maximum number of call lines in one file, which is about 200 kB. */
const LINES_MAX = 20_000

export class CallJournal {
  readonly #files: JournalFiles
  readonly #onFailure: (error: unknown) => void
  readonly #linesMax: number
  readonly #streams = new Set<CallStream>()
  /** Undefined once the journal is closed, or abandoned after a write error. */
  #descriptor: number | undefined
  /** Handover lines buffered until {@link flush}. */
  #handovers = ''
  #lines = 0
  #lastIndex = 0

  /**
   * @param onFailure Called once if the file cannot be written. Calls then continue without a
   *   journal.
   */
  constructor(files: JournalFiles, onFailure: (error: unknown) => void, linesMax = LINES_MAX) {
    this.#files = files
    this.#onFailure = onFailure
    this.#linesMax = linesMax
    this.#descriptor = openSync(files.journal, 'w')
  }

  openStream(ticket: string): CallStream {
    const stream = { ticket, index: ++this.#lastIndex, floor: 0 }
    this.#append(openingOf(stream))
    this.#streams.add(stream)
    return stream
  }

  closeStream(stream: CallStream): void {
    this.#streams.delete(stream)
  }

  begin(stream: CallStream, seq: number): void {
    this.#append(`${stream.index} ${seq}\n`)
    if (seq > stream.floor) stream.floor = seq
  }

  /** Buffers the line for a handover. The call must not be sent before {@link flush}. */
  handOver(stream: CallStream, seq: number, { number, processId }: CallHandover): void {
    this.#handovers += `${stream.index} ${seq} ${processId} ${number}\n`
    this.#lines++
    if (seq > stream.floor) stream.floor = seq
  }

  /**
   * Writes the buffered handovers in one go, because a write costs more than all other
   * multi-process overhead of a call.
   */
  flush(): void {
    if (this.#handovers === '') return
    this.#append(this.#handovers)
    this.#handovers = ''
  }

  /** Call this only when the process will start no more calls. */
  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor)
    this.#descriptor = undefined
  }

  #append(line: string): void {
    if (this.#descriptor === undefined) return
    try {
      if (++this.#lines > this.#linesMax) this.#rotate()
      this.#write(line)
    } catch (error) {
      // Delete the files, because an incomplete journal would claim that calls which ran never
      // started.
      this.close()
      rmSync(this.#files.olderJournal, { force: true })
      rmSync(this.#files.journal, { force: true })
      this.#onFailure(error)
    }
  }

  #rotate(): void {
    this.close()
    renameSync(this.#files.journal, this.#files.olderJournal)
    this.#descriptor = openSync(this.#files.journal, 'w')
    this.#lines = 1
    this.#write(Array.from(this.#streams, openingOf).join(''))
  }

  #write(text: string): void {
    if (writeSync(this.#descriptor as number, text) < text.length)
      throw new Error('the disk is full')
  }
}

function openingOf({ floor, index, ticket }: CallStream): string {
  return `o ${ticket} ${index} ${floor}\n`
}

/**
 * Reads the journal of another process. That process must not start any more calls in the streams
 * that will be queried.
 */
export function readJournal(files: JournalFiles): (ticket: string, seq: number) => CallFate {
  const streams = new Map<string, { readonly index: string; readonly floor: number }>()
  const calls = new Map<string, CallFate>()
  // Read the newer file first. If the process rotates its journal in between, lines are then read
  // twice rather than missed.
  const newer = textOf(files.journal)
  const older = textOf(files.olderJournal)
  if (newer === undefined || older === undefined) return () => 'maybe_begun'
  for (const line of `${older}${newer}`.split('\n')) {
    const [first, second = '', third, fourth] = line.split(' ')
    if (first !== 'o') {
      const handover = { processId: Number(third), number: Number(fourth) }
      calls.set(`${first} ${second}`, fourth === undefined ? 'maybe_begun' : handover)
    } else if (!streams.has(second))
      streams.set(second, { index: `${third}`, floor: Number(fourth) })
  }
  return (ticket, seq) => {
    const stream = streams.get(ticket)
    if (stream === undefined) return 'maybe_begun'
    return calls.get(`${stream.index} ${seq}`) ?? (seq > stream.floor ? 'not_begun' : 'maybe_begun')
  }
}

/** Returns the file's complete lines, or undefined if the file exists but cannot be read. */
function textOf(file: string): string | undefined {
  try {
    const text = readFileSync(file, 'latin1')
    return text.slice(0, text.lastIndexOf('\n') + 1)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? '' : undefined
  }
}
