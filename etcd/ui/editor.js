// Creates, edits, restores or deletes one key. A draft survives failed requests, navigation within the page and signing in again.

import {describeError, isUnavailable, needsSignIn, session} from "./api.js";
import {showDiff} from "./diff.js";
import {$, escapedText, formatId, fromBase64, reveal, show, toBase64, unescapedBytes} from "./format.js";
import {askToSignIn} from "./session.js";
import {compareAndSwap} from "./store.js";
import {editableForm, isJsonDocument} from "./text.js";
import {onEnter} from "./views.js";

// {action, pair, earlier, form, opener, busy, conflict, sent, awaitsSignIn}. `pair` is the version that the user started from,
// and `conflict` the one found instead. Once the draft has been `sent`, the store may no longer have `pair`.
let draft = null;
let onWritten = null, onConflict = null;

const WORDS = {create: {title: "New key", button: "Save", done: "Saved"}, edit: {title: "Edit key", button: "Save", done: "Saved"},
               restore: {title: "Restore this version?", button: "Restore", done: "Restored"},
               delete: {title: "Delete this key?", button: "Delete", done: "Deleted"}};

const hasChanges = () => draft !== null && $("edit-value").value !== draft.form.text;
const mayDiscard = () => !draft?.busy && (!hasChanges() || confirm(`Discard your changes to ${$("edit-key").value}?`));

// `action` is a key of WORDS. `name` is the key as escapedText() writes it. `earlier` is the version to restore.
export function openEditor(action, name, pair, earlier) {
  if (!mayDiscard()) return;
  const typed = action === "create" || action === "edit";
  draft = {action, pair, earlier, form: editableForm(fromBase64(typed ? pair?.value : "")), opener: document.activeElement};
  show("edit-title", WORDS[action].title);
  show("save", WORDS[action].button, action === "delete" ? "primary danger" : "primary");
  show("written", "");
  $("edit-key").value = name;
  $("edit-key").readOnly = action !== "create";
  $("edit-value").value = draft.form.text;
  $("edit-value").parentElement.hidden = !typed;
  $("editor").hidden = false;
  clearConflict();
  $({create: "edit-key", edit: "edit-value"}[action] ?? "cancel").focus();
  reveal("editor");
}

function closeEditor() {
  draft = null;
  $("editor").hidden = true;
  $("edit-value").value = "";
}

export function closeUnusedEditor() { if (!hasChanges() && !draft?.busy) closeEditor(); }

// The user selects a version: an earlier one, or null for the latest. A pending restore follows. Returns false while it is being sent.
export function chooseVersion(earlier) {
  if (draft?.action !== "restore") return true;
  if (draft.busy) return false;
  draft.earlier = earlier;
  if (earlier) showDraftNotes();
  else closeEditor();
  return true;
}

// What the next write does to the lease of the version that it replaces. A new key never gets one.
function leaseNote() {
  const lease = formatId(($("conflict").hidden ? draft.pair : draft.conflict)?.lease);
  if (!lease || draft.action === "delete") return "";
  return draft.action === "create" ? `Overwriting takes the key off lease ${lease}.` : `The key stays on lease ${lease}.`;
}

function showDraftNotes() {
  const {earlier, form} = draft;
  show("edit-note", [earlier && `The key gets the value of revision ${earlier.mod_revision}.`, form.note, leaseNote()].filter(Boolean).join(" "));
  show("edit-warning", isJsonDocument(form.text) && !isJsonDocument($("edit-value").value) ? "This is no longer a valid JSON document." : "");
}

function clearConflict() {
  $("conflict").hidden = true;
  show("edit-status", "");
  showDraftNotes();
}

// Save keeps comparing with the original version, so only the separate button can replace the other change.
function showConflict(current) {
  const {action, pair} = draft, deleting = action === "delete";
  draft.conflict = current;
  const what = !current ? "The key was deleted after you opened it." : !pair ? "The key already exists, with this value:"
    : `The key was changed at revision ${current.mod_revision}, after you opened it:`;
  const refusal = deleting ? "" : editableForm(fromBase64(current?.value)).refusal;
  const why = refusal ? ` ${refusal} To replace it, delete the key first.` : "";
  show("edit-status", `Not ${WORDS[action].done.toLowerCase()}.${why} ${what}`, "bad");
  showDiff($("conflict-diff"), fromBase64(pair?.value), fromBase64(current?.value));
  $("conflict-diff").hidden = !current;
  show("overwrite", current ? `${deleting ? "Delete" : "Overwrite"} revision ${current.mod_revision}` : `Create it again${pair?.lease ? ", without a lease" : ""}`);
  $("overwrite").hidden = Boolean(refusal);
  $("conflict").hidden = false;
  showDraftNotes();
  reveal("conflict");
  onConflict();
}

function showWriteError(error) {
  let text = `The request was refused. ${describeError(error)}`;
  if (needsSignIn(error)) {
    askToSignIn();
    draft.awaitsSignIn = true;
    $($("user").readOnly ? "password" : "user").focus();
    text = "The request was refused. Sign in, then try again.";
  } else if (error.code === 7) {
    text += " You need read and write permission for this key.";
  } else if (isUnavailable(error) || /database space exceeded/.test(error.message)) {  // the write that exceeds the quota can be applied
    text = `The change may or may not have been applied. It is safe to try again. ${describeError(error)}`;
  }
  show("edit-status", text, "bad");
  if (!needsSignIn(error)) reveal("edit-status");
}

function setBusy(busy) {
  draft.busy = $("edit-value").readOnly = busy;
  $("edit-key").readOnly = busy || draft.action !== "create";
}

function finishEditing(key, message) {
  const {action} = draft;
  closeEditor();
  onWritten(action, key, message);
}

async function submitDraft(expected) {
  if (draft.busy) return;
  const key = draft.pair?.key ?? toBase64(unescapedBytes($("edit-key").value)), name = escapedText(fromBase64(key));
  const {action, earlier, pair} = draft, deleting = action === "delete";
  if (action === "edit" && expected === pair && !hasChanges() && !draft.sent) return finishEditing(name, `${name} was not changed.`);
  const value = deleting ? null : earlier ? earlier.value ?? "" : toBase64(draft.form.encode($("edit-value").value));
  clearConflict();
  show("edit-status", deleting ? "Deleting…" : "Saving…", "note");
  setBusy(true);
  draft.sent = true;
  const result = await compareAndSwap(key, expected, value, action !== "create").catch(showWriteError);
  setBusy(false);
  if (!result) return;
  const {succeeded, revision, current} = result;
  const isWanted = current && (current.value ?? "") === value && current.lease === (action === "create" ? undefined : expected?.lease);
  if (succeeded) finishEditing(name, `${WORDS[action].done} ${name} at revision ${revision}.`);
  else if (deleting && !current) finishEditing(name, `${name} was already deleted.`);
  else if (isWanted) finishEditing(name, `${name} already has this value, since revision ${current.mod_revision}.`);
  else showConflict(current);
}

function cancelEditing() {
  if (!mayDiscard()) return;
  const {opener, sent} = draft;
  closeEditor();
  if (sent) onConflict();  // the store may have another value than the page
  opener.focus();
}

// Calls written(action, key, message) when the store has the state that the user asked for, and conflicted() when it has another change.
export function startEditor(written, conflicted) {
  [onWritten, onConflict] = [written, conflicted];
  onEnter(null, () => {
    if (!draft?.awaitsSignIn || !session.token) return;
    draft.awaitsSignIn = false;
    show("edit-status", "Your change has not been saved yet.", "note");
  });
  $("editor").addEventListener("submit", (event) => {
    event.preventDefault();
    submitDraft(draft.pair);
  });
  $("editor").addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      $("editor").requestSubmit();
    } else if (event.key === "Enter" && event.target === $("edit-key")) {
      event.preventDefault();  // it would store an empty value
      $("edit-value").focus();
    } else if (event.key === "Escape" && !hasChanges()) {
      cancelEditing();
    }
  });
  // The second click of a double click would replace a version that the user has had no time to see.
  $("overwrite").addEventListener("click", (event) => { if (event.detail < 2) submitDraft(draft.conflict); });
  $("cancel").addEventListener("click", cancelEditing);
  $("edit-key").addEventListener("input", clearConflict);
  $("edit-value").addEventListener("input", showDraftNotes);
  window.addEventListener("beforeunload", (event) => { if (hasChanges()) event.preventDefault(); });
}
