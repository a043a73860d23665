// The types of dom.js.

/** What h and show take as content. They leave out null, undefined and false, but would print 0 or true. */
type Child = Node | string | false | null | undefined | Child[];

type Listener<E, V = Event> = (event: V & { currentTarget: E }) => void;
type Listeners<E> = { [K in keyof HTMLElementEventMap as `on${K}`]?: Listener<E, HTMLElementEventMap[K]> };

/** The listeners and attributes of an element E. */
type Properties<E> = Listeners<E> & Record<string, string | number | boolean | null | undefined | ((event: never) => void)>;

/** The elements that $ finds, by id. Each page adds its own. */
interface Elements {}
