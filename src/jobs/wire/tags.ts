/** Tags say whose data a run, a job or a message holds. They are never encrypted. */
export type Tags = Readonly<Record<string, string>>

/**
 * Holds the tags as a JSON object.
 */
export const TAGS_HEADER = 'x-mpreg-tags'

/**
 * Names the run that has started a tagged job, for the actions on tags. It holds a JSON list of the
 * run's workflow, its id, and whether the job is detached.
 */
export const STARTER_HEADER = 'x-mpreg-starter'

/**
 * When a schedule with tags was set, in Unix milliseconds. Its ticks have the header too. In the
 * run of an event, it is when the event was sent.
 */
export const SCHEDULED_HEADER = 'x-mpreg-scheduled'

/** Returns the tags of a message. A sender can set the header, so it may contain anything. */
export function tagsIn(headers: Readonly<Record<string, string>> | undefined): Tags | undefined {
  const text = headers?.[TAGS_HEADER]
  if (!text?.startsWith('{')) return undefined
  try {
    const tags = JSON.parse(text) as Tags
    return Object.values(tags).every((value) => typeof value === 'string') ? tags : undefined
  } catch {
    return undefined
  }
}

/** Returns whether `own` has each of the wanted tags, with the same value. */
export function hasTags(own: Tags | undefined, wanted: Tags): boolean {
  return Object.entries(wanted).every(([name, value]) => own?.[name] === value)
}

/** Returns each tag as `NAME=VALUE`, which is its form in indexes and for operators. */
export function termsOf(tags: Tags | undefined): string[] {
  return Object.entries(tags ?? {}).map(([name, value]) => `${name}=${value}`)
}

/** Reverses {@link termsOf}. A name cannot contain an equals sign, but a value can. */
export function tagsOfTerms(terms: readonly string[]): Tags {
  return Object.fromEntries(
    terms.map((term) => {
      const [name, ...value] = term.split('=')
      return [name, value.join('=')]
    }),
  )
}

/** Returns the form in which operators write tags, such as `tenant=acme,customer=c-17`. */
export function tagsText(tags: Tags | undefined): string {
  return termsOf(tags)
    .map((term) => term.replace(/[%,\s]/g, encodeURIComponent))
    .join(',')
}
