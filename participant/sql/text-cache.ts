/** What was found out about statements, by their text. Users' texts come in any number and size, so the oldest go first. */

const MOST_TEXTS = 512;
/** The tokens and the program of a text take some dozens of bytes for each character. */
const MOST_CHARACTERS = 2 ** 20;

export class TextCache<Value> {
  private readonly values = new Map<string, Value>();
  private characters = 0;

  has(text: string): boolean {
    return this.values.has(text);
  }

  get(text: string): Value | undefined {
    return this.values.get(text);
  }

  /** The newest text stays, whatever its size. @param text one that it does not have */
  add(text: string, value: Value): Value {
    this.characters += text.length;
    for (const oldest of this.values.keys()) {
      if (this.values.size < MOST_TEXTS && this.characters <= MOST_CHARACTERS) break;
      this.values.delete(oldest);
      this.characters -= oldest.length;
    }
    this.values.set(text, value);
    return value;
  }
}
