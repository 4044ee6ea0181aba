/** Recognises names like `user.ID.mail`, which the manual recommends for the topics of one user. */

const USER_TOPIC = /^user\.[^.]+\./

export function isUserTopic(topic: string): boolean {
  return USER_TOPIC.test(topic)
}

/** Returns a topic or pattern with `*` in place of a user's id, which is personal data. */
export function withoutUser(topic: string): string {
  return topic.replace(USER_TOPIC, 'user.*.')
}
