//! A serializer that writes nothing, and fails at a number that is infinite or NaN.
//!
//! `JsonText::encode` needs it because `serde_json` silently writes such a number as `null`.

use serde::ser::{self, Error as _, Serialize, Serializer};
use serde_json::Error;

#[derive(Clone, Copy, Debug)]
pub(super) struct Check;

/// Methods that have nothing to check. Each returns `$value`.
macro_rules! accept {
    ($value:expr => $result:ty: $($name:ident($($argument:ty),*))*) => {$(
        fn $name(self, $(_: $argument),*) -> Result<$result, Error> {
            Ok($value)
        }
    )*};
}

/// Methods that check their last argument.
macro_rules! descend {
    ($receiver:ty: $($name:ident($($argument:ty),*))*) => {$(
        fn $name<T>(self: $receiver, $(_: $argument,)* value: &T) -> Result<(), Error>
        where
            T: Serialize + ?Sized,
        {
            value.serialize(Check)
        }
    )*};
}

type Name = &'static str;

impl Serializer for Check {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_f32(self, number: f32) -> Result<(), Error> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<(), Error> {
        if !number.is_finite() {
            return Err(Error::custom("JSON cannot represent NaN or infinity"));
        }
        Ok(())
    }

    accept! { () => ():
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64)
        serialize_i128(i128) serialize_u128(u128) serialize_bool(bool) serialize_char(char)
        serialize_str(&str) serialize_bytes(&[u8]) serialize_none() serialize_unit()
        serialize_unit_struct(Name) serialize_unit_variant(Name, u32, Name)
    }
    accept! { Check => Self:
        serialize_seq(Option<usize>) serialize_map(Option<usize>) serialize_tuple(usize)
        serialize_struct(Name, usize) serialize_struct_variant(Name, u32, Name, usize)
        serialize_tuple_struct(Name, usize) serialize_tuple_variant(Name, u32, Name, usize)
    }
    descend! { Self:
        serialize_some() serialize_newtype_struct(Name) serialize_newtype_variant(Name, u32, Name)
    }
}

/// Implements serde's traits for sequences, maps and structs by checking each of their parts.
macro_rules! compounds {
    ($($kind:ident { $($methods:tt)* })*) => {$(
        impl ser::$kind for Check {
            type Ok = ();
            type Error = Error;

            descend! { &mut Self: $($methods)* }
            accept! { () => (): end() }
        }
    )*};
}

compounds! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(Name) }
    SerializeStructVariant { serialize_field(Name) }
}
