/** Finds the line of the application's code in a stack trace. */
import path from 'node:path'
import { fileURLToPath } from 'node:url'

const FRAME = /^\s+at (?:.*? \()?(?:async )?(.+?):(\d+):\d+\)?$/
/** The calls inside the engine alone are more than the default of ten. */
const FRAMES_MAX = 30

let ownFolder: string | undefined

/** Returns the first place outside MPREG and other packages, such as `src/order.ts:14`. */
export function lineIn(stack: unknown): string | undefined {
  // This file is one folder below the sources, and so is a file of the package below its code.
  ownFolder ??= path.dirname(path.dirname(placesIn(captureStack().stack)[0]?.file ?? '')) + path.sep
  const own = ownFolder
  const place = placesIn(stack).find(
    ({ file }) => path.isAbsolute(file) && !file.startsWith(own) && !file.includes('node_modules'),
  )
  if (place === undefined) return undefined
  const relative = path.relative(process.cwd(), place.file)
  return `${relative.startsWith('..') ? place.file : relative}:${place.line}`
}

function placesIn(stack: unknown): { readonly file: string; readonly line: string }[] {
  return String(stack)
    .split('\n')
    .flatMap((text) => {
      const [, file, line] = FRAME.exec(text) ?? []
      if (file === undefined || line === undefined) return []
      return { file: file.startsWith('file:///') ? fileURLToPath(file) : file, line }
    })
}

/** Returns an object whose `stack` is that of the caller. V8 formats it only when it is read. */
export function captureStack(): { readonly stack?: string } {
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = FRAMES_MAX
  const captured = {}
  Error.captureStackTrace(captured)
  Error.stackTraceLimit = limit
  return captured
}
