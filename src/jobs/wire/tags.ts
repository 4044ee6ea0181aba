/** Tags say whose data a run, a job or a message holds. They are never encrypted. */
export type Tags = Readonly<Record<string, string>>

/**
 * Holds the tags as a JSON object. Being a header, it passes unchanged through the nodes and the
 * storage of releases that have no tags.
 */
export const TAGS_HEADER = 'x-mpreg-tags'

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
