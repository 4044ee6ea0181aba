/** The versions of Next.js that `mpreg init` and `mpreg/next` support. */

/** Earlier versions have neither `serverExternalPackages` nor a stable `instrumentation.ts`. */
const MAJOR_MIN = 15

/** Returns a sentence for a version that is too old. An unknown version counts as supported. */
export function nextVersionProblem(version: string | undefined): string | undefined {
  return Number.parseInt(version ?? '', 10) < MAJOR_MIN
    ? `MPREG needs Next.js ${MAJOR_MIN} or later, and this project has ${version}, so upgrade Next.js.`
    : undefined
}
