/**
 * Makes a file of the package run once in a Next.js server. Unless the package is external, Next.js
 * bundles a copy of it for routes, for pages and for `instrumentation.ts`. Each copy would have its
 * own classes, so an error from the node would fail `instanceof` in the others. With this wrapper,
 * later copies return the exports of the first.
 */
import { createHash } from 'node:crypto'

const STRICT = '"use strict";\n'

/** @param code A CommonJS file. It names the files that it imports by the hashes of theirs. */
export function withOneCopyInNext(code: string): string {
  const key = createHash('sha256').update(code).digest('hex').slice(0, 16)
  // A file may declare its own `Symbol`, as TypeBox does.
  const kept = `globalThis[globalThis.Symbol.for("mpreg.file.${key}")]`
  // Next.js replaces this variable with a constant in the code that it bundles.
  const isBundled = 'typeof process === "object" && process.env.NEXT_RUNTIME === "nodejs"'
  // Under `next dev`, webpack runs each file through `eval`, where a `return` is a syntax error.
  return `${STRICT}if (${kept}) { module.exports = ${kept}; } else {
${code.slice(STRICT.length)}if (${isBundled}) ${kept} = module.exports;
}
`
}
