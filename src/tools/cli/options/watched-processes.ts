/** Finds the processes of this machine that run under `mpreg/register`. */
import path from 'node:path'
import { type WatchNote, watchNotes } from '../../../core/files/index.ts'
import { printable } from '../output/lines.ts'
import { notice } from '../output/remark.ts'

const LISTED_MAX = 8

/**
 * Chooses among the processes that run in the working directory or above it: the newest that
 * listens, or else the newest. It tells the user its choice, and how to ask the other processes.
 * @param remark It is printed first if a process is chosen.
 */
export function chooseWatchedProcess(remark?: string): WatchNote | undefined {
  const notes = watchNotes()
  const own = notes.filter(isInProject)
  const chosen = own.find(({ listens }) => listens) ?? own[0]
  const listed = notes
    .filter((note) => note !== chosen)
    .slice(0, LISTED_MAX)
    .map((note) => `${nameOf(note)} with --url ${printable(note.url)}`)
  const others = listed.length === 0 ? '' : ` Ask ${listed.join(', or ')}.`
  if (chosen === undefined) {
    if (others !== '') notice(`No process of this folder is watched.${others}`)
    return undefined
  }
  if (remark !== undefined) notice(remark)
  notice(`This is ${nameOf(chosen)}.${others}`)
  if (chosen.token === undefined)
    notice(`It has a token of yours, which is sent only with --url ${printable(chosen.url)}.`)
  return chosen
}

export function isProjectWatched(): boolean {
  return watchNotes().some(isInProject)
}

/** Returns the token that a watched process has left for its user. It is only for that address. */
export function watchedToken(urls: string | readonly string[] = []): string | undefined {
  const [url, ...others] = [urls].flat()
  if (url === undefined || others.length > 0) return undefined
  return watchNotes().find((note) => note.url === url || `${note.url}/` === url)?.token
}

function isInProject({ folder }: WatchNote): boolean {
  return `${process.cwd()}${path.sep}`.startsWith(`${folder}${path.sep}`)
}

function nameOf({ pid, program }: WatchNote): string {
  return printable(`${program} (pid ${pid})`)
}
