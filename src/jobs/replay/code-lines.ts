/** Finds the line of the application's code in a stack trace. */

import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { withStackDepth } from '../../core/base/index.ts'

const FRAME = /^\s+at (.+):(\d+):\d+\)?$/
/** The calls inside the engine alone are more than the default of ten. */
const FRAMES_MAX = 30

let ownFolder: string | undefined

/** Returns the first place outside MPREG and other packages, such as `src/order.ts:14`. */
export function lineIn(stack: unknown): string | undefined {
  ownFolder ??= codeFolderOf(placesIn(captureStack().stack)[0]?.file ?? '')
  const own = ownFolder
  const place = placesIn(stack).find(
    ({ file }) => path.isAbsolute(file) && !file.startsWith(own) && !file.includes('node_modules'),
  )
  if (place === undefined) return undefined
  const relative = path.relative(process.cwd(), place.file)
  return `${relative.startsWith('..') ? place.file : relative}:${place.line}`
}

/** This file is two folders below the sources. Once it is bundled, it is one below the code. */
function codeFolderOf(thisFile: string): string {
  const up = thisFile.endsWith('.ts') ? '../..' : '..'
  return path.join(path.dirname(thisFile), up, path.sep)
}

function placesIn(stack: unknown): { readonly file: string; readonly line: string }[] {
  return String(stack)
    .split('\n')
    .flatMap((text) => {
      const [, place, line] = FRAME.exec(text) ?? []
      if (place === undefined || line === undefined) return []
      const file = place.replace(/^(?:.*? \()?(?:async )?/, '')
      return { file: file.startsWith('file:///') ? fileURLToPath(file) : file, line }
    })
}

/** Returns an object whose `stack` is that of the caller. V8 formats it only when it is read. */
export function captureStack(): { readonly stack?: string } {
  const captured = {}
  withStackDepth(FRAMES_MAX, () => Error.captureStackTrace(captured, captureStack))
  return captured
}
