// Types that every module can use without an import. `npm run types` generates the rest of Api.

declare namespace Api {
  type Json<Body> = { content: { "application/json": Body } };
  type Operations = {
    [Path in keyof paths as Path extends `/api/v1/${infer Name}` ? Name : never]: paths[Path]["post"];
  };
  type Sparse<T> = T extends (infer Item)[] ? Sparse<Item>[] : { [Key in keyof T]?: Sparse<T[Key]> };

  /** The name of an operation, such as "folder/add". */
  type Name = keyof Operations;
  type RequestOf<N extends Name> = Operations[N] extends { requestBody?: Json<infer Body> } ? Sparse<Body> : never;
  type ResponseOf<N extends Name> = Operations[N] extends { responses: { 200: Json<infer Body> } } ? Body : never;
}

/** Anything that a template can show. */
type Children = import("preact").ComponentChildren;

/** The properties that a component passes on to an element. */
type Attributes = Record<string, unknown>;

/** What a request throws. It has only a message if the daemon did not answer. */
type Failure = Partial<Api.Error> & { message: string; status?: number };

/** An event, as a listener on an element of type T receives it. */
type EventOn<T extends Element, E extends Event = Event> = E & { currentTarget: T; target: T };

/** third_party/tus.js is not a module, and defines this. */
declare var tus: typeof import("tus-js-client");
